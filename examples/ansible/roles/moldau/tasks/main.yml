- name: Check that the cluster has this host
  ansible.builtin.assert:
    that: moldau_host | length == 1
    fail_msg: "{{ moldau_directory }} has no host {{ moldau_address }}. Run \"moldau hosts add\", or set moldau_address."
    quiet: true

- name: Note whether this run only checks
  ansible.builtin.set_fact:
    moldau_is_check: "{{ ansible_check_mode }}"

# The link is the last thing that install-services makes, so an interrupted run installs the programs again.
- name: Look for the programs
  ansible.builtin.stat:
    path: /usr/local/bin/moldau
  register: moldau_programs

- name: Install the programs
  ansible.builtin.include_tasks: programs.yml
  when: moldau_bundle != "" and not moldau_programs.stat.exists

- name: Install the archive, and check the host
  ansible.builtin.include_tasks: checked.yml
  vars:
    moldau_change: install.yml
