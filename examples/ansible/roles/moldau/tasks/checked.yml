# Runs the tasks of moldau_change between two checks from outside, as "moldau hosts apply" does.
- name: Check the host before the change, which a new or broken host does not pass
  ansible.builtin.command:
    argv: "{{ moldau_check + ['--host', moldau_address, '--timeout', '3'] }}"
  delegate_to: localhost
  become: false
  throttle: 1
  register: moldau_before
  changed_when: false
  failed_when: false
  when: not ansible_check_mode

- name: Ask whether the host's release can take a change back
  become: true
  ansible.builtin.command:
    argv: ["{{ moldau_command }}", hosts, install, --help]
  environment:
    PATH: "{{ moldau_path }}"
  register: moldau_help
  changed_when: false
  when: moldau_before.rc | default(1) == 0

- name: Note the answer
  ansible.builtin.set_fact:
    moldau_mode: "{{ ['--provisional'] if '--provisional' in moldau_help.stdout | default('') else [] }}"

- name: Change the host
  block:
    - name: Make the change
      ansible.builtin.include_tasks: "{{ moldau_change }}"

    # After a restart, a host that does not pass stops the play even if it did not pass before, or a second run would
    # spread the fault. Without a restart, the role must also work from a machine that cannot log in at all.
    - name: Log in at the host, and write and read a record
      ansible.builtin.command:
        argv: "{{ moldau_check + ['--host', moldau_address, '--timeout', moldau_check_seconds | string] }}"
      vars:
        moldau_must_pass: "{{ moldau_before.rc | default(1) == 0 or moldau_change != 'install.yml'
                              or (moldau_install.stdout | default('{}') | from_json).needs_restart | default(false) }}"
        moldau_check_seconds: "{{ moldau_wait_seconds if moldau_must_pass | bool else 30 }}"
      ignore_errors: "{{ not moldau_must_pass | bool }}"
      delegate_to: localhost
      become: false
      throttle: 1
      changed_when: false
      when:
        - not ansible_check_mode
        - (moldau_install.stdout | default('{}') | from_json).state | default('') != 'waiting'
  rescue:
    - name: Take the change back
      become: true
      ansible.builtin.command:
        argv: ["{{ moldau_command }}", hosts, rollback, --timeout, "{{ moldau_wait_seconds }}"]
      environment:
        PATH: "{{ moldau_path }}"
      changed_when: true
      when: moldau_mode | length > 0

    - name: Leave the other hosts alone
      ansible.builtin.fail:
        msg: The change has stopped at {{ moldau_address }}. Correct what is said above, and run the playbook again.

- name: Keep the change
  become: true
  ansible.builtin.command:
    argv: ["{{ moldau_command }}", hosts, commit]
  environment:
    PATH: "{{ moldau_path }}"
  changed_when: false
  when: moldau_mode | length > 0
