project('quorumfs', 'c',
  version: '0.14.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0.0',
  default_options: ['c_std=gnu11', 'buildtype=debugoptimized', 'warning_level=2', 'b_lundef=false'])

add_project_arguments('-Wall', '-Wextra', '-Wshadow', '-Wconversion', '-Wstrict-prototypes', '-Wmissing-prototypes',
  '-Wno-unused-parameter', '-D_GNU_SOURCE', '-D_FILE_OFFSET_BITS=64', '-fno-strict-aliasing', language: 'c')
# A magic number fills its array without a NUL.
add_project_arguments(meson.get_compiler('c').get_supported_arguments('-Wno-unterminated-string-initialization'), language: 'c')
if meson.get_compiler('c').get_id() == 'gcc' and get_option('optimization') in ['2', '3']
  add_project_arguments('-fno-omit-frame-pointer', language: 'c')
endif

root = include_directories('.')

# A portable program contains the libraries whose names or versions differ between distributions. Their symbols are hidden,
# so that a plug-in or a system library gets the system's copy. packaging/portable/licenses lists them too.
portable = get_option('portable')
bundled = portable ? {'static': true} : {}
portable_link_args = ['-Wl,-z,relro,-z,now',
  '-Wl,--exclude-libs=libbz2.a:libfuse3.a:libgmp.a:libisal.a:libjansson.a:libre2.a:libutf8proc.a:libuv_a.a']

libuv = dependency(portable ? 'libuv-static' : 'libuv', version: '>=1.44')
fuse3 = dependency('fuse3', version: '>=3.14', kwargs: bundled)
libmount = dependency('mount')
jansson = dependency('jansson', kwargs: bundled)
openssl = dependency('openssl', version: '>=3.0')
isal = dependency('libisal')
if get_option('isal_dir') != ''
  isal = meson.get_compiler('c').find_library('isal', dirs: get_option('isal_dir'), static: true)
endif
lz4 = dependency('liblz4')
zlib = dependency('zlib')
zstd = dependency('libzstd')
microhttpd_headers = dependency('libmicrohttpd', version: '>=0.9.71').partial_dependency(compile_args: true, includes: true)
cmocka = dependency('cmocka', required: get_option('tests'))
threads = dependency('threads')

# One static library a folder, in the order of the include table (docs/dev/ARCHITECTURE.md, tests/tidy).
subdir('base')
subdir('raft')
subdir('fs')
subdir('kv')
subdir('util')
subdir('io')
subdir('mount')
subdir('mr')
subdir('sim')
subdir('admin')
subdir('daemon')
subdir('cli')

quorumfs_deps = [pairing_dep, recover_dep, setup_dep, daemon_dep, mount_dep, mr_dep, verify_dep, backup_dep, kv_dep, io_dep, jansson, libmount, microhttpd_headers, lab_dep]
quorumfs = executable('quorumfs', cli_sources,
  dependencies: quorumfs_deps, link_args: portable ? portable_link_args : [],
  include_directories: root, install: true, export_dynamic: true)
subdir('man')
subdir('packaging')

subdir('bench')
if get_option('tests')
  subdir('tests')
endif
