foreach name : ['address', 'buf', 'calendar', 'check', 'contention', 'crc', 'cursor', 'err', 'frame', 'hash', 'heap', 'list', 'omap', 'prng', 'trace']
  test('base-' + name, executable('test_base_' + name, 'test_base_' + name + '.c', dependencies: [base_dep, cmocka]),
    suite: name == 'omap' ? ['optimized', 'slow'] : 'unit', timeout: 300)
endforeach
