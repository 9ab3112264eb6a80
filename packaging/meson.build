# Everything that is installed besides the program and the man pages.
install_headers('../mr/mr.h', subdir: 'quorumfs')
import('pkgconfig').generate(name: 'quorumfs', description: 'Header for quorumfs MapReduce applications',
  subdirs: 'quorumfs', install_dir: get_option('datadir') / 'pkgconfig')
install_data('completion.bash', rename: 'quorumfs',
  install_dir: get_option('datadir') / 'bash-completion' / 'completions')
install_data('alerts.yml', 'k3s-volume.yaml', 'provisioner-rbac.yaml', install_dir: get_option('datadir') / 'quorumfs')
install_subdir('examples', install_dir: get_option('datadir') / 'quorumfs')

# The pages of the manual link to each other and to some sources, so all keep their relative paths.
manual_dir = get_option('datadir') / 'doc' / 'quorumfs'
install_subdir('../docs', install_dir: manual_dir)
install_subdir('../man', install_dir: manual_dir, exclude_files: 'meson.build')
install_data('../README.md', '../CONTRIBUTING.md', '../LICENSE', install_dir: manual_dir)
foreach file : ['debian/changelog', 'mr/mr.h', 'packaging/alerts.yml']
  install_data('..' / file, install_dir: manual_dir / file.split('/')[0])
endforeach

if get_option('mount_helper_dir') != ''
  meson.add_install_script('install-mount-helper', get_option('prefix') / get_option('bindir') / 'quorumfs',
    get_option('prefix') / get_option('mount_helper_dir'))
endif
install_data('check-unsent', 'common.sh', 'finish-installation', 'reload-systemd', 'upgrade-mounts',
  'wait-for-mounts', 'wait-for-services', install_dir: get_option('libexecdir') / 'quorumfs')
subdir('systemd')
