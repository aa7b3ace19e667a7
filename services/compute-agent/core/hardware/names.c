/* Extracts names from the help texts of QEMU and from the PCI id database; see names.h. */
#include "core/hardware/names.h"

#include <string.h>

#include "pure/base/text.h"
#include "pure/formats/lines.h"

static const char **new_list(const char *text, struct atl_arena *arena)
{
    return atl_arena_array(arena, const char *, strlen(text) / 2 + 2); /* enough for words of one letter */
}

/* QEMU writes "x86 NAME  DESCRIPTION"; from version 9.0 the line starts with two spaces. */
const char **compute_qemu_cpus(const char *help, struct atl_arena *arena)
{
    const char **names = new_list(help, arena);
    size_t count = 0;
    for (const char *at = help; *at != '\0' && !atl_text_begins(at, "Recognized");
         at = atl_text_next_line(at)) {
        if (!atl_text_begins(at, "x86 ") && !atl_text_begins(at, "  "))
            continue;
        const char *name = at + (at[0] == 'x' ? 4 : 2);
        size_t length = strcspn(name, " \n");
        if (length > 0 && !atl_text_begins(name, "base "))
            names[count++] = atl_arena_strndup(arena, name, length);
    }
    return names;
}

const char **compute_qemu_cpu_flags(const char *help, struct atl_arena *arena)
{
    const char **names = new_list(help, arena);
    const char *title = strstr(help, "Recognized CPUID flags:");
    char *at = atl_arena_strdup(arena, title != NULL ? atl_text_next_line(title) : "");
    size_t count = 0;
    for (const char *name = NULL; (name = atl_text_item(&at, "\n")) != NULL;)
        names[count++] = name;
    return names;
}

const char **compute_qemu_machines(const char *help, struct atl_arena *arena)
{
    const char **names = new_list(help, arena);
    size_t count = 0;
    for (const char *at = help; *at != '\0'; at = atl_text_next_line(at))
        if (atl_text_begins(at, "pc-i440fx-") || atl_text_begins(at, "pc-q35-"))
            names[count++] = atl_arena_strndup(arena, at, strcspn(at, " \n"));
    return names;
}

bool compute_qemu_lists(const char *const *names, const char *name)
{
    while (*names != NULL && strcmp(*names, name) != 0)
        names++;
    return *names != NULL;
}

const char *compute_qemu_newest_machine(const char *const *machines, bool q35)
{
    const char *newest = NULL;
    for (; *machines != NULL; machines++)
        if (atl_text_begins(*machines, q35 ? "pc-q35-" : "pc-i440fx-") &&
            (newest == NULL || strverscmp(*machines, newest) > 0))
            newest = *machines;
    return newest;
}

const char *compute_cpu_vendor(const char *model)
{
    static const char *const amd[] = {"EPYC", "Opteron", "athlon", "phenom"};
    static const char *const neutral[] = {"kvm", "qemu", "host", "max", "x86-64-", "Dhyana"};
    for (size_t i = 0; i < ATL_COUNT(amd); i++)
        if (atl_text_begins(model, amd[i]))
            return "AuthenticAMD";
    for (size_t i = 0; i < ATL_COUNT(neutral); i++)
        if (atl_text_begins(model, neutral[i]))
            return "default";
    return "GenuineIntel";
}

/* A vendor's line is "8086  NAME". The lines of its devices follow, each with a tab in front. */
char *compute_pci_name(const char *database, const char *vendor, const char *device, struct atl_arena *arena)
{
    const char *key = atl_arena_format(arena, "\n%s  ", vendor);
    const char *at = strstr(database, key);
    if (at == NULL)
        return NULL;
    if (device == NULL)
        return atl_arena_strndup(arena, at + strlen(key), strcspn(at + strlen(key), "\n"));
    key = atl_arena_format(arena, "\t%s  ", device);
    for (at = atl_text_next_line(at + 1); *at == '\t' || *at == '#'; at = atl_text_next_line(at))
        if (atl_text_begins(at, key))
            return atl_arena_strndup(arena, at + strlen(key), strcspn(at + strlen(key), "\n"));
    return NULL;
}
