- name: Restart the host, and check it
  ansible.builtin.include_tasks: checked.yml
  vars:
    moldau_change: daemons.yml
