/* program.c - see program.h. */
#include "mount/caller/program.h"

#include "mount/proc_status.h"
#include "util/text.h"

bool program__passes_attributes_on(pid_t thread)
{
    static const char names[] = "chmod chown chgrp chcon touch getfacl setfacl chacl "
                                "cp mv install rsync tar bsdtar cpio bsdcpio pax zip mksquashfs";
    struct proc_status status;
    return proc_status(thread, &status) && text_word_position(names, status.name) >= 0;
}
