#!/usr/bin/env bash
# limit: 60
# The build of the portable archive rejects a program that would not start on every supported system.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"

# check FUNCTION LINKER_OPTION... checks a program that calls the function.
check() {
    echo "int $1(void); int main(void) { return $1(); }" | cc -xc - -o program "${@:2}"
    "$TOP/packaging/portable/check-program" program
}

expect 0 '^$' check close_range
expect 0 '^$' check OPENSSL_version_major -lcrypto
expect 1 'needs GLIBC_2.36 of libc.so.6, for: pidfd_open' check pidfd_open
expect 1 'needs libutf8proc.so' check utf8proc_version -lutf8proc
expect 1 'needs libarchive.so' check archive_version_number -larchive
expect 1 'search path' check getpid -Wl,-rpath,/opt
expect 2 "must be x86_64 or arm64, not 'armv7l'" "$TOP/scripts/package" --portable --arch=armv7l
expect 2 '^usage' "$TOP/scripts/package" --arch arm64
