build_with_clang || return
clang_unit_tests
clang_simulators
