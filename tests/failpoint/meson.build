# Failpoints are linked into the test programs and into a copy of quorumfs, never into the product.
failpoint_lib = static_library('qfs_failpoint', 'step_point.c', include_directories: root)
mr_dep = declare_dependency(link_whole: failpoint_lib, dependencies: mr_dep)
executable('quorumfs-failpoints', objects: quorumfs.extract_all_objects(recursive: false), link_whole: failpoint_lib,
  dependencies: quorumfs_deps, export_dynamic: true)
