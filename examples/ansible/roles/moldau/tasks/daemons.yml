- name: Wait until the cluster can do without this host
  ansible.builtin.import_tasks: health.yml

- name: Run moldau hosts restart
  become: true
  ansible.builtin.command:
    argv: "{{ [moldau_command, 'hosts', 'restart', '--timeout', moldau_wait_seconds | string] + moldau_mode }}"
  environment:
    PATH: "{{ moldau_path }}"
  changed_when: true

- name: Wait until the cluster has recovered
  ansible.builtin.import_tasks: health.yml
