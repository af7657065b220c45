- name: Restart one host at a time
  hosts: moldau
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  tasks:
    - name: Restart the host
      ansible.builtin.import_role:
        name: moldau
        tasks_from: restart
