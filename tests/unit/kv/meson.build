foreach name, more : {'op': [], 'lock': [], 'store': [], 'client': ['fake.c'], 'limits': ['fake.c', 'fake_node.c', 'world.c'],
    'posix': ['fake.c', 'fake_node.c', 'world.c'],
    'confine': ['fake.c', 'fake_node.c', 'world.c'],
    'snapshot': ['fake.c', 'fake_node.c', 'world.c'],
    'group': ['fake.c', 'fake_node.c', 'world.c'], 'server': ['fake.c', 'fake_node.c', 'world.c'],
    'access': ['fake.c', 'fake_node.c', 'world.c'], 'enroll': ['fake.c', 'fake_node.c', 'world.c'],
    'txn': ['fake.c', 'fake_node.c', 'world.c'], 'watch': ['fake.c', 'fake_node.c', 'world.c']}
  test('kv-' + name, executable('test_kv_' + name, ['test_kv_' + name + '.c'] + more, dependencies: [kv_dep, cmocka]),
    suite: 'unit', timeout: 300)
endforeach
