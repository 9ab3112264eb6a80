kv_rig = static_library('qfs_test_kv_rig', 'fake.c', 'fake_node.c', 'world.c', dependencies: [kv_dep, cmocka])
kv_rig_objects = kv_rig.extract_all_objects(recursive: false)
kv_tests = {'op': [], 'dormant': [], 'last_day': [], 'lock': [], 'forecast': [], 'gateway_parse': [], 'pace': [], 'place': [], 'replicas': [],
  'census': [], 'held': [], 'namesakes': [], 'pid_files': [], 'reach': [], 'store': [], 'volume_options': [],
  'client': kv_rig.extract_objects('fake.c')}
foreach name : ['access', 'confine', 'defaults', 'enroll', 'entries', 'entries_model', 'feed', 'gateway', 'group', 'limits', 'machines', 'posix', 'recovery', 'server', 'snapshot', 'status', 'txn', 'usage', 'watch']
  kv_tests += {name: kv_rig_objects}
endforeach
foreach name, objects : kv_tests
  test('kv-' + name.replace('_', '-'), executable('test_kv_' + name, 'test_kv_' + name + '.c', objects: objects, dependencies: [kv_dep, cmocka]),
    suite: {'limits': ['optimized', 'slow'], 'watch': 'optimized', 'entries': 'heavy', 'server': 'heavy'}.get(name, 'unit'), timeout: 300)
endforeach
test('kv-bounds', executable('test_kv_bounds', 'test_kv_bounds.c', 'bounds_rows.c', 'bounds_scene.c', objects: kv_rig_objects,
  dependencies: [kv_dep, cmocka]), suite: 'optimized', timeout: 300)
