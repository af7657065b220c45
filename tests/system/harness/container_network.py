"""Containers of the image on one bridge, as Compose runs them. Use it inside an @isolated_with_users test.

As with Docker, a name resolves only while its container runs, and each start may give it another address. The test
itself is on the bridge and resolves the same names. There is no way out.
"""

import itertools
import signal
from pathlib import Path

from harness.container import resolve
from harness.image import ImageContainer, make_image
from harness.isolated import sh


class ContainerNetwork:
    def __init__(self, image=None):
        self.image = image or make_image()
        self.containers, self.names, self.addresses = {}, {}, {}
        self.numbers = itertools.count(2)
        resolve()
        sh("mount -t tmpfs run /run", "ip link add bridge0 type bridge", "ip address add 192.0.2.1/24 dev bridge0",
           "ip link set bridge0 up")

    def add(self, name, variables=None, *, aliases=(), mounts=None, **options):
        """Creates a container without starting it. The options are those of ImageContainer."""
        link = f"veth{len(self.containers)}"
        sh(f"ip netns add {name}", f"ip link add {link} master bridge0 up type veth peer name eth0 netns {name}",
           f"ip -n {name} link set lo up", f"ip -n {name} link set eth0 up")
        self.names[name] = [name, *aliases]
        self.containers[name] = ImageContainer(self.image, name, variables=variables, network=f"/run/netns/{name}",
                                               mounts={"/etc/hosts": "hosts", **(mounts or {})}, **options)
        return self.containers[name]

    def publish_names(self):
        """In place and in one write, because running containers have the file mounted."""
        lines = [f"{address} {' '.join(self.names[name])}\n" for name, address in self.addresses.items()]
        with Path("hosts").open("r+") as hosts:
            hosts.write("".join(["127.0.0.1 localhost\n", *lines]).ljust(4095, "#") + "\n")

    def start(self, *names):
        for name in names:
            self.addresses[name] = f"192.0.2.{next(self.numbers)}"
            sh(f"ip -n {name} address flush dev eth0", f"ip -n {name} address add {self.addresses[name]}/24 dev eth0")
            self.publish_names()
            self.containers[name].start()

    def wait_until_ready(self, *names):
        for name in names:
            self.containers[name].wait_for_log()

    def up(self, *names):
        self.start(*names)
        self.wait_until_ready(*names)

    def stop(self, name, signal_number=signal.SIGTERM):
        """Returns the exit status."""
        status = self.containers[name].stop(signal_number)
        del self.addresses[name]
        self.publish_names()
        return status
