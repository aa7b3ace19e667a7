/* The persistent volumes of Kubernetes, which its CSI plugin creates for claims. */
#ifndef ATL_PURE_CLAIM_H
#define ATL_PURE_CLAIM_H

#include "pure/base/base.h"

/*
 * True for a volume such as "claims:vm-9999-pvc-1f3a". The plugin attaches these volumes with backup=0
 * although nobody has excluded them, so backups ignore that setting.
 */
bool atl_volid_is_claim(const char *volid);

#endif
