run "a spare takes over from lost hosts" system tests/system/broker/test_spares.py tests/system/hosts/test_spare.py
