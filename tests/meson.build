cmocka_args = cmocka.version().version_compare('>=2') ? ['-isystem' + meson.current_source_dir() / 'cmocka2'] : []
# The tests' own sources are not optimized, because compiling them takes longer than running them.
cmocka = declare_dependency(dependencies: cmocka, compile_args: ['-O0', '-g1'] + cmocka_args)

subdir('failpoint')

# Unit tests: one folder a source folder, one program a file (tests/unit/<folder>/meson.build).
foreach d : ['base', 'raft', 'fs', 'kv', 'io', 'mount', 'mr', 'verify', 'backup']
  subdir('unit' / d)
endforeach
subdir('unit/cli')
subdir('unit/daemon')
subdir('unit/setup')
subdir('sim')
subdir('lab')
subdir('fuzz')
subdir('fault')
subdir('explore')

# What cases on real processes need besides the program itself.
executable('print_uplink', 'real/links/print_uplink.c', dependencies: io_dep)
executable('overload', 'real/consensus/overload.c', dependencies: kv_dep, include_directories: root)
executable('rights_probe', 'real/tls/rights_probe.c', dependencies: [setup_dep, kv_dep, io_dep], include_directories: root)

test('manual', find_program('tidy/manual.py'), args: [quorumfs.full_path()], suite: 'tidy', depends: quorumfs,
  timeout: 300)
test('tidy', find_program('tidy/tidy.py'), args: [meson.project_build_root()], suite: 'tidy',
  depends: quorumfs)
test('seeds', find_program('sim/seeds_test.py'), suite: 'tidy')
test('limits', find_program('tidy/limits_test.py'), suite: 'tidy')
test('problem-table', find_program('tidy/problem_table.py'), suite: 'tidy')
test('runner', find_program('runner/selftest.py'), suite: 'tidy')
test('runner-execute', find_program('runner/execute_test.py'), args: [quorumfs.full_path()], suite: ['tidy', 'slow'],
  depends: quorumfs, timeout: 120)
test('runner-passes', find_program('runner/passes_test.py'), args: [test_lab_sim.full_path()],
  suite: ['tidy', 'slow'], depends: test_lab_sim, timeout: 120)
test('gate-rules', find_program('tidy/gate_rules.py'), args: [meson.project_build_root()], suite: 'tidy')
test('lint-cache', find_program('tidy/lint_cache_test.py'), suite: ['tidy', 'slow'], timeout: 120)

# The bug museum: those mutants that are caught within seconds (scripts/mutants: all).
test('mutants', find_program('mutants/run.py'), args: ['--quick'], suite: ['mutants', 'full'], timeout: 600)
test('mutants-apply', find_program('mutants/run.py'), args: ['--check'], suite: 'mutants')
