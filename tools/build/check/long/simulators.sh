# All seeds take two hours of CPU time, which is half of what a release check has. So it runs fewer of the slowest.
saturated=400 steady=200 spare=2000 control=5000 channels=2000
[ -z "$release_commit" ] || saturated=100 steady=100 spare=400 control=1000 channels=1000

# --all also demands that every fault and crash point was reached, which the narrower workloads cannot.
run "simulator, 10,000 seeds" halves 10000 "$MOLDAU_BUILD/tests/sim/run" --all
run "the same with compaction, 1,000 seeds" halves 1000 "$MOLDAU_BUILD/tests/sim/run" --compact
run "the same with the journal, 1,000 seeds" halves 1000 "$MOLDAU_BUILD/tests/sim/run" --journal --compact
run "simulator of the quorum, 2,000 seeds" halves 2000 "$MOLDAU_BUILD/tests/qsim/run" --all
run "the same with ZooKeeper clients, 400 seeds" halves 400 "$MOLDAU_BUILD/tests/qsim/run" --zookeeper --all
run "the same with liveness connections, 400 seeds" halves 400 "$MOLDAU_BUILD/tests/qsim/run" --liveness --all
run "the same with late clients, 400 seeds" halves 400 "$MOLDAU_BUILD/tests/qsim/run" --late-clients
run "simulator of a cluster, 2,000 seeds" halves 2000 "$MOLDAU_BUILD/tests/csim/run" --all
run "the same with a backup and a restore, 60 seeds" halves_of_million 1 60 "$MOLDAU_BUILD/tests/csim/run"
run "the same with saturated volumes, $saturated seeds" halves_of_million 2 $saturated "$MOLDAU_BUILD/tests/csim/run"
run "the same in a steady state, $steady seeds" halves_of_million 3 $steady "$MOLDAU_BUILD/tests/csim/run"
run "the same with damaged files, 200 seeds" halves_of_million 4 200 "$MOLDAU_BUILD/tests/csim/run"
run "the same with a spare, $spare seeds" halves_of_million 5 $spare "$MOLDAU_BUILD/tests/csim/run"
run "simulator of the control plane, $control seeds" halves $control "$MOLDAU_BUILD/tests/opsim/run" --all
run "the same with incidents, 1,000 seeds" halves_of_million 1 1000 "$MOLDAU_BUILD/tests/opsim/run"
run "the same with a cloud, 200 seeds" halves_of_million 2 200 "$MOLDAU_BUILD/tests/opsim/run"
run "simulator of channels, $channels seeds" halves $channels "$MOLDAU_BUILD/tests/chansim/run"
