run_part long tools
