/* Reads the output of APT and dpkg. */
#include "core/packages.h"

#include <ctype.h>
#include <fnmatch.h>
#include <string.h>

#include "atoll/node/v1/apt.msg.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

#define KERNEL "linux-image-"

static Atoll__Node__V1__Package *new_package(const char *name, struct atl_arena *arena)
{
    auto package = pb_node_package_new(arena);
    package->package = atl_arena_strdup(arena, name);
    package->title = package->description = package->section = package->priority = package->origin =
        package->arch = atl_arena_strdup(arena, "");
    return package;
}

/* Parses a line of apt-get's simulation: "NAME [OLD] (NEW ORIGIN:RELEASE/SUITE, ... [ARCH])". */
static Atoll__Node__V1__Package *parse_installation(char *line, struct atl_arena *arena)
{
    char *inner = strchr(line, '(');
    if (inner == NULL)
        return NULL;

    *inner++ = '\0';
    inner[strcspn(inner, ")")] = '\0';
    const char *name = atl_text_item(&line, "[]");
    char *version = atl_text_item(&inner, "");
    if (name == NULL || version == NULL)
        return NULL;

    Atoll__Node__V1__Package *package = new_package(name, arena);
    package->old_version = atl_text_item(&line, "[]");
    package->version = version;
    package->origin = atl_text_trim(atl_arena_strndup(arena, inner, strcspn(inner, ":[")));
    pb_node_package_set_security(package, strcasestr(inner, "-security") != NULL);

    const char *arch = strrchr(inner, '[');
    if (arch != NULL)
        package->arch = atl_arena_strndup(arena, arch + 1, strcspn(arch + 1, "]"));
    return package;
}

Atoll__Node__V1__PackageList *node_parse_simulation(const char *text, struct atl_arena *arena)
{
    auto list = pb_node_package_list_new(arena);
    size_t capacity = 0;
    char *rest = atl_arena_strdup(arena, text);
    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        Atoll__Node__V1__Package *package =
            atl_text_begins(line, "Inst ") ? parse_installation(line + 5, arena) : NULL;
        if (package != NULL)
            pb_node_package_list_add_entry(list, arena, &capacity, package);
    }
    return list;
}

static Atoll__Node__V1__Package *find_package(const Atoll__Node__V1__PackageList *list, const char *name)
{
    for (size_t i = 0; i < list->n_entry; i++) {
        const char *own = list->entry[i]->package;
        if (strcspn(own, ":") == strlen(name) && atl_text_begins(own, name))
            return list->entry[i];
    }
    return NULL;
}

/* Stores one field of `apt-cache show` in the package. Returns true if the field begins the description. */
static bool set_field(Atoll__Node__V1__Package *package, const char *key, char *value)
{
    if (strcmp(key, "Section") == 0)
        package->section = value;
    if (strcmp(key, "Priority") == 0)
        package->priority = value;
    if (package->title[0] != '\0' || (strcmp(key, "Description") != 0 && strcmp(key, "Description-en") != 0))
        return false;
    package->title = value;
    return true;
}

void node_add_descriptions(Atoll__Node__V1__PackageList *list, const char *text, struct atl_arena *arena)
{
    Atoll__Node__V1__Package *package = NULL;
    bool is_description = false;
    char *rest = atl_arena_strdup(arena, text);
    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (line[0] == ' ') {
            if (is_description && strlen(package->description) < 4096)
                package->description = atl_arena_format(arena, "%s%s\n", package->description,
                                                        strcmp(line, " .") == 0 ? "" : line + 1);
            continue;
        }
        char *key = NULL;
        char *value = NULL;
        (void)atl_text_pair(line, &key, &value);
        if (strcmp(key, "Package") == 0)
            package = find_package(list, value);
        is_description = package != NULL && set_field(package, key, value);
    }
}

static bool is_platform(const char *name)
{
    static const char *const patterns[] = {"atoll*",
                                           "pve-manager",
                                           "linux-image-[0-9]*",
                                           "qemu-system-x86",
                                           "qemu-utils",
                                           "libvirt-daemon",
                                           "lxc",
                                           "lxcfs",
                                           "corosync",
                                           "etcd-server",
                                           "ceph-common",
                                           "zfsutils-linux",
                                           "lvm2",
                                           "nftables",
                                           "frr",
                                           "ifupdown2",
                                           "openvswitch-switch",
                                           "ovmf",
                                           "swtpm",
                                           "smartmontools",
                                           "systemd"};
    for (size_t i = 0; i < ATL_COUNT(patterns); i++)
        if (fnmatch(patterns[i], name, 0) == 0)
            return true;
    return false;
}

static const char *name_state(const char *status)
{
    static const char *const names[][2] = {{"installed", "Installed"},
                                           {"unpacked", "UnPacked"},
                                           {"half-installed", "HalfInstalled"},
                                           {"config-files", NULL},
                                           {"not-installed", NULL}};
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        if (strcmp(names[i][0], status) == 0)
            return names[i][1];
    return "HalfConfigured";
}

Atoll__Node__V1__PackageList *node_parse_installed(const char *text, struct atl_arena *arena)
{
    enum { NAME, VERSION, ARCH, STATUS, SECTION, PRIORITY, SUMMARY, COLUMNS };
    auto list = pb_node_package_list_new(arena);
    size_t capacity = 0;
    char *rest = atl_arena_strdup(arena, text);
    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        char *columns[COLUMNS];
        for (size_t i = 0; i < COLUMNS; i++)
            columns[i] = strsep(&line, "\t");
        if (columns[SUMMARY] == NULL || !is_platform(columns[NAME]) || name_state(columns[STATUS]) == NULL)
            continue;
        Atoll__Node__V1__Package *package = new_package(columns[NAME], arena);
        package->version = package->old_version = columns[VERSION];
        package->arch = columns[ARCH];
        package->current_state = atl_arena_strdup(arena, name_state(columns[STATUS]));
        package->section = columns[SECTION];
        package->priority = columns[PRIORITY];
        package->title = package->description = columns[SUMMARY];
        pb_node_package_list_add_entry(list, arena, &capacity, package);
    }
    return list;
}

/* Returns the flavour of a kernel release: "-cloud-amd64" for "6.1.0-28-cloud-amd64". */
static const char *find_flavour(const char *release)
{
    while (*release != '\0' && !(release[0] == '-' && isalpha((unsigned char)release[1])))
        release++;
    return release;
}

const char *node_find_newer_kernel(const Atoll__Node__V1__PackageList *installed, const char *running)
{
    const char *newest = running;
    for (size_t i = 0; i < installed->n_entry; i++) {
        const char *name = installed->entry[i]->package;
        if (!atl_text_begins(name, KERNEL))
            continue;
        const char *release = name + strlen(KERNEL);
        if (strcmp(find_flavour(release), find_flavour(running)) == 0 && strverscmp(release, newest) > 0)
            newest = release;
    }
    return newest != running ? newest : NULL;
}
