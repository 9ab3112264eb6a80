foreach name : ['clock', 'net']
  test('sim-' + name, executable('test_sim_' + name, 'test_sim_' + name + '.c', dependencies: [sim_dep, cmocka]),
    suite: 'unit', timeout: 300)
endforeach

foreach name : ['raft', 'cluster', 'damage', 'space', 'linear', 'member', 'cow', 'scrub', 'scale', 'levels', 'bands', 'thin',
  'rollback', 'columns']
  test('sim-' + name, executable('test_sim_' + name, 'test_sim_' + name + '.c', dependencies: [sim_cluster_dep, cmocka]),
    suite: {'space': ['sim', 'slow'], 'damage': ['optimized', 'slow'], 'cluster': 'heavy', 'thin': 'heavy',
      'bands': 'heavy', 'scrub': 'heavy', 'scale': 'heavy', 'columns': 'heavy'}.get(name, 'unit'),
    timeout: 600)
endforeach

test('sim-lone', executable('test_sim_lone', 'test_sim_lone.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'unit', timeout: 600)

test('sim-transfer', executable('test_sim_transfer', 'test_sim_transfer.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'unit', timeout: 600)

test('sim-ssd', executable('test_sim_ssd', 'test_sim_ssd.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'unit', timeout: 600)

test('sim-available', executable('test_sim_available', 'test_sim_available.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: ['optimized', 'slow'], timeout: 600)
test('sim-place', executable('test_sim_place', 'test_sim_place.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: ['optimized', 'slow'], timeout: 600)

test('sim-rebuild', executable('test_sim_rebuild', 'test_sim_rebuild.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: ['optimized', 'slow'], timeout: 600)

foreach name : ['locks', 'lock_faults']
  test('sim-' + name.replace('_', '-'),
    executable('test_sim_' + name, 'test_sim_' + name + '.c', 'lock_rig.c', dependencies: [sim_cluster_dep, cmocka]),
    suite: 'heavy', timeout: 600)
endforeach

test('sim-exclusive', executable('test_sim_exclusive', 'test_sim_exclusive.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'optimized', timeout: 600)

test('sim-services', executable('test_sim_services', 'test_sim_services.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'optimized', timeout: 600)

test('sim-cache', executable('test_sim_cache', 'test_sim_cache.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'heavy', timeout: 600)
test('sim-cache-limits',
  executable('test_sim_cache_limits', 'test_sim_cache_limits.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'unit', timeout: 600)
test('sim-cache-data',
  executable('test_sim_cache_data', 'test_sim_cache_data.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'unit', timeout: 600)
test('sim-programs',
  executable('test_sim_programs', 'test_sim_programs.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'unit', timeout: 600)
test('sim-nearby', executable('test_sim_nearby', 'test_sim_nearby.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'unit', timeout: 600)
test('sim-thrift', executable('test_sim_thrift', 'test_sim_thrift.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'unit', timeout: 600)
test('sim-mounts', executable('test_sim_mounts', 'test_sim_mounts.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: ['sim', 'slow'], timeout: 900)
test('sim-defrag', executable('test_sim_defrag', 'test_sim_defrag.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'heavy', timeout: 600)
test('sim-reclaim', executable('test_sim_reclaim', 'test_sim_reclaim.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'optimized', timeout: 600)
test('sim-reserve', executable('test_sim_reserve', 'test_sim_reserve.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'heavy', timeout: 600)
test('sim-refusals', executable('test_sim_refusals', 'test_sim_refusals.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'unit', timeout: 600)
test('sim-relay', executable('test_sim_relay', 'test_sim_relay.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: ['optimized', 'slow'], timeout: 600)
foreach name : ['compression', 'kept', 'kept_rule', 'new_files', 'paths', 'scans', 'turns', 'writeback',
  'writeback_reservations', 'writeback_rights', 'writeback_timing', 'writeback_volumes']
  test('sim-' + name.replace('_', '-'),
    executable('test_sim_' + name, 'test_sim_' + name + '.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka],
      link_args: name == 'kept' ? ['-Wl,--wrap=cache_write_through'] : []),
    suite: name in ['kept', 'scans', 'turns'] ? 'heavy' : 'unit', timeout: 600)
endforeach
test('sim-snapshots',
  executable('test_sim_snapshots', 'test_sim_snapshots.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'unit', timeout: 600)
test('sim-volume-snapshots',
  executable('test_sim_volume_snapshots', 'test_sim_volume_snapshots.c', 'cache_rig.c',
    dependencies: [sim_cluster_dep, cmocka]),
  suite: 'unit', timeout: 600)
test('sim-adoption', executable('test_sim_adoption', 'test_sim_adoption.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'unit', timeout: 300)
test('sim-volumes', executable('test_sim_volumes', 'test_sim_volumes.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'unit', timeout: 600)
test('sim-entries', executable('test_sim_entries', 'test_sim_entries.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'optimized', timeout: 600)
test('sim-quotas', executable('test_sim_quotas', 'test_sim_quotas.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'heavy', timeout: 600)
test('sim-memory', executable('test_sim_memory', 'test_sim_memory.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'heavy', timeout: 600)
test('sim-loans', executable('test_sim_loans', 'test_sim_loans.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'unit', timeout: 600)
test('sim-orphans', executable('test_sim_orphans', 'test_sim_orphans.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'heavy', timeout: 600)
test('sim-watched', executable('test_sim_watched', 'test_sim_watched.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'optimized', timeout: 600)
test('sim-gaps', executable('test_sim_gaps', 'test_sim_gaps.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'optimized', timeout: 600)
test('sim-small-files',
  executable('test_sim_small_files', 'test_sim_small_files.c', 'cache_rig.c', dependencies: [sim_cluster_dep, cmocka]),
  suite: 'heavy', timeout: 600)

subdir('laws')
subdir('standby')
