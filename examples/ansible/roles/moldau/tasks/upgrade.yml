- name: Check that a bundle is named
  ansible.builtin.assert:
    that: moldau_bundle != ""
    fail_msg: Name the new release with -e moldau_bundle=FILE.
    quiet: true

# Running daemons keep their old programs. The restart does not depend on a change, since a run may have ended in between.
- name: Install the new programs
  ansible.builtin.import_tasks: programs.yml

- name: Restart the host
  ansible.builtin.import_tasks: restart.yml
