fs_test_lib = static_library('test_fs_helpers', 'world.c', 'model.c', dependencies: [fs_dep, cmocka])
foreach name : ['attributes', 'check', 'data', 'du', 'fragments', 'inode', 'keys', 'last_rights', 'marks', 'model', 'ops', 'payload',
                 'protection', 'quotas', 'reserve', 'session', 'snapshots']
  test('fs-' + name, executable('test_fs_' + name, 'test_fs_' + name + '.c', dependencies: [fs_dep, cmocka],
    link_with: fs_test_lib),
    suite: {'model': ['optimized', 'slow'], 'session': 'optimized', 'fragments': 'heavy', 'snapshots': 'heavy'}.get(name, 'unit'),
    timeout: 300)
endforeach
foreach name : ['pack', 'remnants']
  test('fs-' + name, executable('test_fs_' + name, 'test_fs_' + name + '.c', dependencies: [fs_dep, util_dep, cmocka],
    link_with: fs_test_lib), suite: 'heavy', timeout: 300)
endforeach
