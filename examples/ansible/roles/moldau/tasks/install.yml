# With --check the copy is made and deleted all the same, and the host only checks it.
- name: Install the host's archive
  become: true
  check_mode: false
  when: not moldau_is_check or moldau_bundle == "" or moldau_programs.stat.exists
  block:
    - name: Create a private directory
      ansible.builtin.tempfile:
        state: directory
      register: moldau_temporary
      changed_when: false

    - name: Copy the archive
      ansible.builtin.copy:
        src: "{{ moldau_directory }}/host-{{ moldau_host[0].node }}.tar"
        dest: "{{ moldau_temporary.path }}/host.tar"
        mode: "0600"
      diff: false
      changed_when: false

    - name: Run moldau hosts install
      ansible.builtin.command:
        argv: "{{ [moldau_command, 'hosts', 'install', moldau_temporary.path + '/host.tar', '--output', 'json',
                   '--timeout', moldau_wait_seconds | string] + moldau_install_options + moldau_mode
                  + (['--dry-run'] if moldau_is_check else []) }}"
      environment:
        PATH: "{{ moldau_path }}"
      register: moldau_install
      changed_when: moldau_install.rc == 0 and (moldau_install.stdout | from_json).changed
  always:
    - name: Delete the copy, which has the host's key
      ansible.builtin.file:
        path: "{{ moldau_temporary.path }}"
        state: absent
      when: moldau_temporary.path is defined
      changed_when: false

- name: Restart the host if a setting needs that
  ansible.builtin.include_tasks: daemons.yml
  when: not moldau_is_check and (moldau_install.stdout | from_json).needs_restart
