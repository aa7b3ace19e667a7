/* The persistent volumes of Kubernetes; see claim.h. */
#include "pure/storage/claim.h"

#include <string.h>

#include "pure/base/text.h"

bool atl_volid_is_claim(const char *volid)
{
    const char *colon = volid[0] != '/' ? strchr(volid, ':') : NULL;
    const char *id = colon != NULL ? atl_text_after((strrchr(colon, '/') ?: colon) + 1, "vm-") : NULL;
    return id != NULL && atl_text_begins(id + strspn(id, "0123456789"), "-pvc-");
}
