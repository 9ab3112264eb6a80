foreach name : ['clones', 'core_cluster', 'core_member', 'core_election', 'core_replicate', 'core_read', 'core_snapshot', 'core_standing', 'core_nonsense',
  'core_terms', 'damage_set', 'drop_rule', 'link_probes', 'msg', 'share', 'stripe']
  test('raft-' + name, executable('test_raft_' + name, 'test_raft_' + name + '.c', dependencies: [raft_dep, cmocka]),
    suite: name == 'core_cluster' ? 'heavy' : 'unit', timeout: 300)
endforeach
foreach name : ['log', 'log_page', 'log_place', 'log_ckpt', 'log_damage', 'log_faults', 'log_crash', 'log_numbers', 'log_reserve',
               'log_extend', 'log_wear', 'log_zeros']
  test('raft-' + name, executable('test_raft_' + name, ['test_raft_' + name + '.c', sim_disk], dependencies: [raft_dep, cmocka]),
    suite: {'log': 'heavy', 'log_damage': ['optimized', 'slow'], 'log_faults': ['optimized', 'slow']}.get(name, 'unit'),
    timeout: 300)
endforeach
foreach name : ['log_hot', 'log_stores']
  test('raft-' + name, executable('test_raft_' + name, ['test_raft_' + name + '.c', sim_disk, '../../../sim/store.c'],
    dependencies: [raft_dep, cmocka]), suite: name == 'log_stores' ? 'heavy' : 'unit', timeout: 300)
endforeach
