# The lab tests, by title, in the simulator. tests/lab runs the same titles on real processes.
lab_sources = files('raft_lab.c', 'lab_raft.c', 'lab_kv.c')
lab_lib = static_library('qfs_lab', lab_sources, 'run.c', 'sim_host.c', 'lab_more.c', include_directories: root,
  dependencies: sim_cluster_dep)
lab_dep = declare_dependency(link_with: lab_lib, dependencies: sim_cluster_dep)
