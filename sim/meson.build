# The simulator's world: time and network for all processes of a cluster.
sim_lib = static_library('qfs_sim', 'clock.c', 'net.c', include_directories: root, dependencies: base_dep)
sim_dep = declare_dependency(link_with: sim_lib, include_directories: root, dependencies: base_dep)

# Only this file is made anew with each commit.
commit_c = vcs_tag(command: ['git', 'describe', '--always', '--dirty', '--abbrev=12', '--exclude=*'],
  input: 'commit.c.in', output: 'commit.c', replace_string: '@COMMIT@', fallback: 'unknown')

sim_codec_dep = declare_dependency(link_with: static_library('qfs_sim_codec', 'codec.c', dependencies: kv_dep),
  dependencies: kv_dep)

# Clusters of production code in that world.
sim_disk = files('disk.c')
sim_cluster_lib = static_library('qfs_sim_cluster', 'report.c', commit_c, sim_disk, 'hot.c', 'store.c', 'stores.c', 'cluster.c', 'box.c', 'integers.c', 'agree.c', 'story.c',
  'workload/assigner.c', 'check/remains.c', 'check/losses.c', 'check/check_bands.c', 'check/check_log.c', 'check/check_thin.c', 'check/check_copies.c', 'check/check_history.c', 'check/check_reasons.c', 'check/check_snapshots.c', 'check/linear.c', 'workload/workload.c', 'workload/watchers.c', 'faults/faults.c', 'faults/nemesis.c', 'faults/nemesis_disk.c', 'faults/nemesis_members.c', 'swarm.c', 'scene.c',
  'check/check_locks.c', 'check/check_replica.c', 'workload/feature.c', 'workload/feature_admin.c', 'workload/feature_ops.c',
  'mounts/actor.c', 'mounts/border.c', 'mounts/check.c', 'mounts/draw.c', 'mounts/entries.c', 'mounts/gate.c',
  'mounts/rescued.c', 'mounts/run.c',
  include_directories: root, dependencies: [sim_dep, sim_codec_dep, cache_dep])
sim_cluster_dep = declare_dependency(link_with: sim_cluster_lib, dependencies: [sim_dep, sim_codec_dep, cache_dep])

subdir('lab')
