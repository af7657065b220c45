- name: Create the bundle's directory
  become: true
  ansible.builtin.file:
    path: "{{ moldau_home }}"
    state: directory
    mode: "0755"

- name: Unpack the bundle
  become: true
  ansible.builtin.unarchive:
    src: "{{ moldau_bundle }}"
    dest: "{{ moldau_home }}"
    extra_opts: [--strip-components=1]
  # With --check its directory may not exist.
  when: not ansible_check_mode

- name: Install the bundle's services
  become: true
  ansible.builtin.command:
    argv: ["{{ moldau_home }}/install-services"]
  changed_when: true
