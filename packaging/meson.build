# Everything that is installed besides the program and the man pages.
install_headers('../mr/mr.h', subdir: 'quorumfs')
import('pkgconfig').generate(name: 'quorumfs', description: 'Header for quorumfs MapReduce applications',
  subdirs: 'quorumfs', install_dir: get_option('datadir') / 'pkgconfig')
install_data('completion.bash', rename: 'quorumfs',
  install_dir: get_option('datadir') / 'bash-completion' / 'completions')
install_data('alerts.yml', 'k3s-volume.yaml', 'provisioner-rbac.yaml', install_dir: get_option('datadir') / 'quorumfs')
install_subdir('examples', install_dir: get_option('datadir') / 'quorumfs')
if get_option('mount_helper_dir') != ''
  meson.add_install_script('install-mount-helper', get_option('prefix') / get_option('bindir') / 'quorumfs',
    get_option('prefix') / get_option('mount_helper_dir'))
endif
install_data('resume-machine', 'upgrade-mounts', 'wait-for-mounts', 'warn-of-restart',
  install_dir: get_option('libexecdir') / 'quorumfs')
subdir('systemd')
