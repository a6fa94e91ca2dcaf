// Makes the static program look up host names in /etc/hosts and DNS, whatever /etc/nsswitch.conf says.
//
// A static glibc has only those two sources built in. It loads any other from the machine, such as myhostname or resolve,
// and such a library can crash a static program. This file is C because the Rust code calls nothing that is unsafe.

#include <nss.h>

__attribute__((constructor)) static void use_built_in_sources(void) {
    __nss_configure_lookup("hosts", "files dns");
}

// Names the glibc in the program, so that a release brings the sources of that very version.
#ifdef GLIBC_PACKAGE
__asm__(".ident \"libc6-dev " GLIBC_PACKAGE "\"");
#endif
