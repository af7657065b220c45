run "a broker in 256 MiB, and clusters of containers" system \
	$(slow_tests system | grep -E "/test_memory.py|/test_container_cluster.py")
