"""A test that was late is run again: a machine may stand still once, but what is too slow is it each time."""
import pytest
from _pytest.runner import runtestprotocol

from cluster import Late
from replicated import ReplicatedCluster

TRIES = 3


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    if call.excinfo and call.excinfo.errisinstance(Late):
        item.late = call.excinfo.exconly()
    yield


def pytest_runtest_protocol(item, nextitem):
    hook = item.ihook
    hook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    for i in range(TRIES):
        item.late = None
        reports = runtestprotocol(item, nextitem=nextitem, log=False)
        if not item.late:
            break
        print(f"\n{item.nodeid}, try {i + 1}: {item.late}")
    for report in reports:
        hook.pytest_runtest_logreport(report=report)
    hook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True


@pytest.fixture
def replicated():
    """Starts a ReplicatedCluster with the given arguments, and finishes it after the test."""
    clusters = []

    def start(**options):
        clusters.append(ReplicatedCluster(**options))
        return clusters[-1].start()
    yield start
    for cluster in clusters:
        cluster.finish()
