scdoc = find_program('scdoc')
pages = [
  'quorumfs.1',
  'quorumfs-backup.1',
  'quorumfs-cert.1',
  'quorumfs-containers.1',
  'quorumfs-kv.1',
  'quorumfs-lock.1',
  'quorumfs-member.1',
  'quorumfs-mr-each.1',
  'quorumfs-mr-tables.1',
  'quorumfs-mr.1',
  'quorumfs-node.1',
  'quorumfs-service.1',
  'quorumfs-setup.1',
  'quorumfs-snapshot.1',
  'quorumfs-standby.1',
  'quorumfs-status.1',
  'quorumfs-storage.1',
  'quorumfs-verify.1',
  'quorumfs-volume.1',
  'quorumfs-node.conf.5',
  'quorumfs-internals.7',
  'quorumfs-json.7',
  'mount.quorumfs.8',
]
foreach page : pages
  custom_target(page, input: page + '.scd', output: page, command: scdoc, feed: true, capture: true,
    install: true, install_dir: get_option('mandir') / 'man' + page.split('.')[-1])
endforeach
install_symlink('mount.fuse.quorumfs.8', pointing_to: 'mount.quorumfs.8', install_dir: get_option('mandir') / 'man8')
