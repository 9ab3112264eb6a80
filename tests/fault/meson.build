# One thing fails, each thing in turn: a cluster of production servers in the simulator (rig.h).
fault_lib = static_library('qfs_fault', 'rig.c', sim_disk, include_directories: root, dependencies: [sim_dep, kv_dep, cmocka])
fault_dep = declare_dependency(link_with: fault_lib, dependencies: [sim_dep, kv_dep, cmocka],
  link_args: ['-Wl,--wrap=xmalloc', '-Wl,--wrap=xcalloc', '-Wl,--wrap=xrealloc'])
foreach name : ['kth', 'matrix']
  test('fault-' + name, executable('test_fault_' + name, 'test_fault_' + name + '.c', dependencies: fault_dep),
    suite: 'sim', timeout: 600)
endforeach
