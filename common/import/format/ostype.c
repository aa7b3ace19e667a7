/* Maps the names that VMware and VirtualBox have for operating systems. */
#include <string.h>
#include <strings.h>

#include "import/format/machine.h"

/* The first beginning that matches counts. */
static const struct family {
    const char *ostype;
    const char *beginnings;
} families[] = {
    {"win11", "windows11 windows12 windows2019srvnext windows2022 windows2025"},
    {"win10", "windows9 windows10 windows2016 windows2019"},
    {"win8", "windows8 windows2012"},
    {"win7", "windows7"},
    {"w2k8", "longhorn winlonghorn windows2008"},
    {"wvista", "winvista windowsvista"},
    {"w2k3", "winnet windows2003"},
    {"wxp", "winxp windowsxp"},
    {"w2k", "win2000 windows2000"},
    {"win11", "windows20"},
    {"l24", "other24xlinux linux24 linux22"},
    {"solaris", "solaris opensolaris"},
    {"l26",
     "alma amazonlinux arch asianux centos coreos debian fedora gentoo mandrake mandriva nld opensuse oracle "
     "redhat rhel rocky sjds sles suse ubuntu vmware-photon vmwarephoton"},
};

static bool begins_with_one(const char *name, const char *beginnings)
{
    for (const char *at = beginnings; *at != '\0'; at += strspn(at, " ")) {
        const size_t length = strcspn(at, " ");
        if (strncasecmp(name, at, length) == 0)
            return true;
        at += length;
    }
    return false;
}

const char *atl_machine_ostype(const char *name)
{
    for (size_t i = 0; i < ATL_COUNT(families); i++)
        if (begins_with_one(name, families[i].beginnings))
            return families[i].ostype;
    return strstr(name, "linux") != NULL || strstr(name, "Linux") != NULL ? "l26" : NULL;
}
