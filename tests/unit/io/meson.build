foreach name : ['clock', 'disk', 'disk_faults', 'disk_site', 'elevator', 'hot', 'listing', 'net', 'process', 'ring', 'spin', 'subprocess', 'supervisor', 'tls', 'watch', 'work']
  test('io-' + name, executable('test_io_' + name, 'test_io_' + name + '.c', dependencies: [io_dep, util_dep, cmocka]),
    suite: name == 'net' ? ['unit', 'full'] : 'unit', timeout: 300)
endforeach
