# The directory that "moldau hosts init" made, as an absolute path on the machine that runs Ansible.
moldau_directory: "{{ playbook_dir }}/shop"
# The bundle's file on that machine. If it is empty, the hosts must have Moldau already.
moldau_bundle: ""
# Where the bundle is unpacked on the hosts.
moldau_home: /opt/moldau
# The host's name or address in the cluster.
moldau_address: "{{ inventory_hostname }}"
# The command on the machine that runs Ansible, and on the hosts.
moldau_local_command: moldau
moldau_command: moldau
moldau_path: "{{ moldau_home }}/bin:/usr/local/bin:/usr/bin:/bin"
# How long to wait for a host to catch up, and for the cluster to be healthy.
moldau_wait_seconds: 600
# More options for "moldau hosts install", such as ["--allow-lockout"].
moldau_install_options: []

moldau_check: ["{{ moldau_local_command }}", hosts, check, "{{ moldau_directory }}"]
moldau_cluster: "{{ lookup('ansible.builtin.file', moldau_directory + '/cluster.json') | from_json }}"
moldau_host: "{{ moldau_cluster.hosts | selectattr('address', 'equalto', moldau_address | lower) | list }}"
