- name: Wait until the cluster is healthy
  ansible.builtin.command:
    argv: ["{{ moldau_local_command }}", health, --profile, "{{ moldau_cluster.profile }}"]
  delegate_to: localhost
  become: false
  register: moldau_health
  until: moldau_health.rc == 0
  retries: "{{ (moldau_wait_seconds | int) // 2 }}"
  delay: 2
  changed_when: false
  when: not ansible_check_mode
