#!/usr/bin/env bash
# scripts/setup disables the services of the packages that it installs, and no others. A script takes the place of apt,
# and /etc is an overlay in a private mount namespace.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
needs systemctl update-rc.d
isolate --net
shadow /etc
mkdir bin
ln -s /bin/false bin/dpkg-query
cat >bin/apt-get <<'S'
#!/bin/bash -e
[[ $* == *"install -y"* ]] || exit 0
printf '[Service]\nExecStart=true\n[Install]\nWantedBy=multi-user.target\n' >"/etc/systemd/system/$NAME-unit.service"
systemctl -q enable "$NAME-unit"
printf '#!/bin/sh\n### BEGIN INIT INFO\n# Provides: %s\n# Default-Start: 2 3 4 5\n### END INIT INFO\n' "$NAME-script" |
    install /dev/stdin "/etc/init.d/$NAME-script"
update-rc.d "$NAME-script" defaults
exit "$CODE"
S
chmod +x bin/apt-get
NAME=qfs-earlier CODE=0 bin/apt-get install -y

for code in 0 1; do
    say "apt exits with $code"
    expect $code "disabling qfs-new$code-unit" env PATH="$WORK/bin:$PATH" NAME=qfs-new$code CODE=$code "$TOP/scripts/setup"
    for kind in unit script; do
        expect 1 '^disabled$' systemctl is-enabled qfs-new$code-$kind
        expect 0 '^enabled$' systemctl is-enabled qfs-earlier-$kind
    done
done
