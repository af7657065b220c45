- name: Install each host's archive
  hosts: moldau
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  tasks:
    - name: Install the host
      ansible.builtin.import_role:
        name: moldau
        tasks_from: main

- name: Check the cluster
  hosts: moldau[0]
  gather_facts: false
  tasks:
    - name: Wait for the whole cluster
      ansible.builtin.import_role:
        name: moldau
        tasks_from: health
