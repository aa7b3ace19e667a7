/* Detects the distribution of a container. */
#include <strings.h>

#include "core/ct/setup.h"
#include "pure/base/text.h"

struct sign {
    const char *text;
    const char *ostype;
};

static const struct sign ids[] = {
    {"debian", "debian"},
    {"kali", "debian"},
    {"devuan", "devuan"},
    {"ubuntu", "ubuntu"},
    {"centos", "centos"},
    {"rhel", "centos"},
    {"rocky", "centos"},
    {"almalinux", "centos"},
    {"ol", "centos"},
    {"openeuler", "centos"},
    {"fedora", "fedora"},
    {"alpine", "alpine"},
    {"atoll-busybox", "unmanaged"}, /* the included template, which needs no files */
    {"suse", "opensuse"},
    {"sles", "opensuse"},
    {"opensuse", "opensuse"},
    {"opensuse-slowroll", "opensuse"},
    {"opensuse-leap", "opensuse"},
    {"opensuse-tumbleweed", "opensuse"},
    {"arch", "archlinux"},
    {"archarm", "archlinux"},
    {"gentoo", "gentoo"},
    {"nixos", "nixos"},
};

/* A derived system also has the file of its parent, so it comes first. */
static const struct sign release_files[] = {
    {"/etc/devuan_version", "devuan"},  {"/etc/debian_version", "debian"},
    {"/etc/SuSE-release", "opensuse"},  {"/etc/SuSE-brand", "opensuse"},
    {"/etc/fedora-release", "fedora"},  {"/etc/centos-release", "centos"},
    {"/etc/redhat-release", "centos"},  {"/etc/openEuler-release", "centos"},
    {"/etc/arch-release", "archlinux"}, {"/etc/alpine-release", "alpine"},
    {"/etc/gentoo-release", "gentoo"},  {"/etc/NIXOS", "nixos"},
};

/* Returns the ostype of the first known word in a variable, such as ID_LIKE="rhel fedora", or NULL. */
static const char *find_in_variable(const char *text, const char *assignment)
{
    while (*text != '\0' && !atl_text_begins(text, assignment))
        text = atl_text_next_line(text);
    for (const char *word = atl_text_after(text, assignment) ?: ""; *word != '\0' && *word != '\n';) {
        const size_t length = strcspn(word, "\"' \t\r\n");
        for (size_t i = 0; i < ATL_COUNT(ids); i++)
            if (strlen(ids[i].text) == length && strncasecmp(ids[i].text, word, length) == 0)
                return ids[i].ostype;
        word += length > 0 ? length : 1;
    }
    return NULL;
}

const char *compute_ct_setup_ostype(const char *os_release, const char *lsb_release,
                                    bool (*exists)(const char *path))
{
    const char *ostype = find_in_variable(os_release, "ID=") ?: find_in_variable(os_release, "ID_LIKE=");
    if (ostype == NULL)
        ostype = find_in_variable(lsb_release, "DISTRIB_ID=");
    for (size_t i = 0; ostype == NULL && i < ATL_COUNT(release_files); i++)
        if (exists(release_files[i].text))
            ostype = release_files[i].ostype;
    return ostype;
}
