# shellcheck shell=bash
# For the scripts that pack the program. Sets `binary` to FTQUEUE_BINARY, or builds it, and exits unless it is a static
# Linux program. Sets `architecture` to its architecture as Docker and Debian name it; it is empty for an unknown one.

refuse() {
    echo "error: $binary $1" >&2
    exit 1
}

# number OFFSET SIZE: a number in the binary's file.
number() {
    od -An -v -t "u$2" -j "$1" -N "$2" "$binary" | tr -d ' \n'
}

# Whether the binary names a loader, in a program header of type 3 (PT_INTERP). A static binary has none. `ldd` cannot
# tell for other architectures.
is_dynamic() {
    local table size count header
    if [ "$(number 4 1)" = 2 ]; then # 64 bits
        table=$(number 32 8) size=$(number 54 2) count=$(number 56 2)
    else
        table=$(number 28 4) size=$(number 42 2) count=$(number 44 2)
    fi
    for ((header = 0; header < count; header++)); do
        if [ "$(number $((table + header * size)) 4)" = 3 ]; then return 0; fi
    done
    return 1
}

# write_notices FILE: the program's licence notices, from FTQ_NOTICES if a release has made them.
# An image or a wheel for one's own use needs none, so it can be packed on a machine that cannot make them.
write_notices() {
    if [ -n "${FTQ_NOTICES:-}" ]; then
        cp "$FTQ_NOTICES" "$1"
    elif ! python3 "$(dirname "${BASH_SOURCE[0]}")/release/notices.py" "$binary" >"$1"; then
        echo "warning: this build lacks its licence notices, so do not pass it on: see docs/reference/licences.md" | tee "$1" >&2
    fi
    chmod 0644 "$1"
}

binary=${FTQUEUE_BINARY:-}
[ -n "$binary" ] || binary=$("$(dirname "${BASH_SOURCE[0]}")/build-binary.sh")
[ -r "$binary" ] || refuse "cannot be read"
[ "$(head -c 4 "$binary" | tail -c 3 | tr -d '\0')" = ELF ] || refuse "is not a Linux program"
# In an image it would fail only when it is started, with "no such file or directory".
if is_dynamic; then refuse "is not a static binary: deploy/build-binary.sh builds one"; fi

# shellcheck disable=SC2034
case $(number 18 2) in
    62) architecture=amd64 ;;
    183) architecture=arm64 ;;
    243) architecture=riscv64 ;;
    *) architecture= ;;
esac
