/* Files inside a container: name, hosts, resolver, password, keys. */
#include "core/ct/setup.h"

#include <string.h>

#include "pure/base/buf.h"
#include "pure/base/text.h"

#define KEYS_FILE     "/.ssh/authorized_keys"
#define GETTY_FOLDER  "/etc/systemd/system/container-getty@.service.d"
#define TARGET_FOLDER "/etc/systemd/system/getty.target.d"

/* systemd's own unit expects /dev/pts/N, and starts only if process 1 has the variable container_ttys. */
static const char getty_text[] = "# Written by Atoll: a login on each terminal of the setting tty.\n"
                                 "[Unit]\nConditionPathExists=\nConditionPathExists=/dev/tty%I\n\n"
                                 "[Service]\nExecStart=\n"
                                 "ExecStart=-/sbin/agetty --noclear --keep-baud - 115200,38400,9600 $TERM\n"
                                 "StandardInput=tty\nStandardOutput=tty\n"
                                 "TTYPath=/dev/tty%I\nUtmpIdentifier=tty%I\n";
static const char target_text[] =
    "# Written by Atoll.\n[Unit]\n"
    "Wants=container-getty@1.service container-getty@2.service container-getty@3.service\n"
    "Wants=container-getty@4.service container-getty@5.service container-getty@6.service\n";

static bool is_managed(const Atoll__Lxc__V1__Setup *setup)
{
    return strcmp(setup->ostype, "unmanaged") != 0;
}

static char *move_to_arena(struct atl_arena *arena, struct atl_buf *text)
{
    char *copy = atl_arena_strdup(arena, text->data ?: "");
    atl_buf_done(text);
    return copy;
}

static const char *short_hostname(struct atl_arena *arena, const char *hostname)
{
    return atl_arena_strndup(arena, hostname, strcspn(hostname, "."));
}

/* The address for the hostname: the first static address, or a loopback address. */
static const char *own_address(const Atoll__Lxc__V1__Setup *setup, struct atl_arena *arena)
{
    for (size_t i = 0; i < setup->n_net; i++) {
        const char *ip = setup->net[i]->ip;
        if (ip != NULL && ip[0] >= '0' && ip[0] <= '9')
            return atl_arena_strndup(arena, ip, strcspn(ip, "/"));
    }
    return "127.0.1.1";
}

static const char *hosts_text(const Atoll__Lxc__V1__Setup *setup, const char *old, struct atl_arena *arena)
{
    struct atl_buf section = {0};
    const char *name = setup->hostname;
    const char *host = short_hostname(arena, name);
    const char *domain =
        setup->searchdomain != NULL && setup->searchdomain[0] != '\0'
            ? atl_arena_strndup(arena, setup->searchdomain, strcspn(setup->searchdomain, " ,;"))
            : NULL;
    const char *rest = compute_ct_setup_without_sections(old, arena);
    if (rest == NULL || strstr(rest, "localhost") == NULL)
        atl_buf_text(&section, "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n");
    atl_buf_printf(&section, "%s ", own_address(setup, arena));
    if (strcmp(host, name) != 0)
        atl_buf_printf(&section, "%s ", name);
    else if (domain != NULL)
        atl_buf_printf(&section, "%s.%s ", host, domain);
    atl_buf_printf(&section, "%s\n", host);
    return compute_ct_setup_with_section(move_to_arena(arena, &section), rest, arena);
}

static const char *resolv_text(const Atoll__Lxc__V1__Setup *setup, const char *old, struct atl_arena *arena)
{
    struct atl_buf section = {0};
    if (setup->searchdomain != NULL && setup->searchdomain[0] != '\0')
        atl_buf_printf(&section, "search %s\n", setup->searchdomain);
    for (size_t i = 0; i < setup->n_nameserver; i++)
        atl_buf_printf(&section, "nameserver %s\n", setup->nameserver[i]);
    if (section.length == 0) {
        atl_buf_done(&section);
        return NULL;
    }
    /* Replace the template's resolver, but keep lines that a user added outside our section. */
    const char *rest = compute_ct_setup_without_sections(old, arena);
    return compute_ct_setup_with_section(move_to_arena(arena, &section), rest != old ? rest : NULL, arena);
}

/* Sets one field of root's line of passwd or shadow; a file without root gets the whole line. */
static const char *set_root_field(const char *old, unsigned int field, const char *value, const char *whole,
                                  struct atl_arena *arena)
{
    struct atl_buf text = {0};
    bool found = false;
    for (const char *line = old ?: ""; *line != '\0';) {
        size_t length = strcspn(line, "\n");
        if (!found && atl_text_begins(line, "root:")) {
            found = true;
            unsigned int at = 0;
            const char *rest = line;
            while (at < field && rest < line + length) {
                size_t part = strcspn(rest, ":\n");
                atl_buf_add(&text, rest, part);
                atl_buf_char(&text, ':');
                rest += part + (rest[part] == ':' ? 1 : 0);
                at++;
            }
            atl_buf_text(&text, value);
            rest += strcspn(rest, ":\n");
            atl_buf_add(&text, rest, (size_t)(line + length - rest));
        } else {
            atl_buf_add(&text, line, length);
        }
        atl_buf_char(&text, '\n');
        line += length + (line[length] == '\n' ? 1 : 0);
    }
    if (!found)
        atl_buf_printf(&text, "%s\n", whole);
    return move_to_arena(arena, &text);
}

static const char *shadow_text(const Atoll__Lxc__V1__Setup *setup, const char *old, struct atl_arena *arena)
{
    const char *day = atl_arena_format(arena, "%" PRIu32, setup->password_day);
    const char *whole = atl_arena_format(arena, "root:%s:%s:0:99999:7:::", setup->password_hash, day);
    const char *text = set_root_field(old, 1, setup->password_hash, whole, arena);
    return set_root_field(text, 2, day, whole, arena);
}

static const char *keys_text(const Atoll__Lxc__V1__Setup *setup, const char *old, struct atl_arena *arena)
{
    struct atl_buf text = {0};
    const char *keys = setup->ssh_keys;
    size_t length = strlen(keys);
    while (length > 0 && (keys[length - 1] == '\n' || keys[length - 1] == '\r'))
        length--;
    if (old != NULL) {
        atl_buf_text(&text, compute_ct_setup_without_sections(old, arena));
        if (text.length > 0 && text.data[text.length - 1] != '\n')
            atl_buf_char(&text, '\n');
    }
    for (size_t i = 0; i < length; i++)
        if (keys[i] != '\r')
            atl_buf_char(&text, keys[i]);
    atl_buf_char(&text, '\n');
    return move_to_arena(arena, &text);
}

static void add_file(struct compute_ct_file *files, size_t *count, struct compute_ct_file value)
{
    atl_assert(*count < COMPUTE_CT_FILES_MAX);
    files[(*count)++] = value;
}

static bool has_password(const Atoll__Lxc__V1__Setup *setup)
{
    return setup->has_first && setup->first && setup->password_hash != NULL;
}

size_t compute_ct_setup_files(const Atoll__Lxc__V1__Setup *setup, struct atl_arena *arena,
                              struct compute_ct_file *files)
{
    size_t count = 0;
    bool first = setup->has_first && setup->first;
    bool names = is_managed(setup) || setup->application;
    if (names && setup->hostname != NULL) {
        add_file(files, &count, (struct compute_ct_file){.path = "/etc/hostname", .mode = 0644});
        add_file(files, &count, (struct compute_ct_file){.path = "/etc/hosts", .mode = 0644});
    }
    if (names && (setup->n_nameserver > 0 || setup->searchdomain != NULL))
        add_file(files, &count, (struct compute_ct_file){.path = "/etc/resolv.conf", .mode = 0644});
    if (is_managed(setup))
        count += compute_ct_setup_net_files(setup, arena, files + count, COMPUTE_CT_FILES_MAX - 8 - count);
    if (is_managed(setup) && setup->systemd) {
        add_file(files, &count,
                 (struct compute_ct_file){
                     .path = GETTY_FOLDER "/atoll.conf", .folder = GETTY_FOLDER, .mode = 0644});
        add_file(files, &count,
                 (struct compute_ct_file){
                     .path = TARGET_FOLDER "/atoll.conf", .folder = TARGET_FOLDER, .mode = 0644});
    }
    if (is_managed(setup) && first)
        add_file(files, &count,
                 (struct compute_ct_file){.path = "/etc/machine-id",
                                          .mode = 0444,
                                          .only_existing = true,
                                          .copy = "/var/lib/dbus/machine-id"});
    if (has_password(setup)) { /* explicitly requested, so unmanaged guests get it too */
        add_file(files, &count,
                 (struct compute_ct_file){.path = "/etc/shadow", .mode = 0640, .secret = true});
        add_file(files, &count,
                 (struct compute_ct_file){.path = "/etc/passwd", .mode = 0644, .only_existing = true});
    }
    if (first && setup->ssh_keys != NULL && setup->ssh_keys[0] != '\0')
        add_file(files, &count,
                 (struct compute_ct_file){.path = "/root" KEYS_FILE,
                                          .folder = "/root/.ssh",
                                          .mode = 0600,
                                          .secret = true,
                                          .is_in_home = true});
    return count;
}

static const char *find_root_home(const char *passwd, struct atl_arena *arena)
{
    constexpr int HOME_FIELD = 5;
    while (*passwd != '\0' && !atl_text_begins(passwd, "root:"))
        passwd = atl_text_next_line(passwd);
    char *rest = atl_arena_strndup(arena, passwd, strcspn(passwd, "\n"));
    const char *field = NULL;
    for (int i = 0; i <= HOME_FIELD; i++)
        field = strsep(&rest, ":");
    return field != NULL && field[0] == '/' ? field : "/root";
}

const char *compute_ct_setup_move_home(struct compute_ct_file *file, const char *passwd,
                                       struct atl_arena *arena)
{
    const char *home = find_root_home(passwd, arena);
    file->path = atl_arena_format(arena, "%s%s", home, file->path + strlen("/root"));
    file->folder = atl_arena_format(arena, "%s%s", home, file->folder + strlen("/root"));
    return home;
}

bool compute_ct_setup_is_empty(const Atoll__Lxc__V1__Setup *setup, struct atl_arena *arena)
{
    struct compute_ct_file files[COMPUTE_CT_FILES_MAX];
    return !is_managed(setup) && setup->timezone == NULL && compute_ct_setup_files(setup, arena, files) == 0;
}

/*
 * systemd makes a new id for both texts. "uninitialized" also means a first boot, which enables all services
 * that the presets allow. So a clone has one only if its source is still waiting for its own.
 */
static const char *machine_id_text(const Atoll__Lxc__V1__Setup *setup, const char *old)
{
    return setup->is_clone && !atl_text_begins(old ?: "", "uninitialized") ? "" : "uninitialized\n";
}

static const char *text_if_changed(const char *old, const char *text)
{
    return text == NULL || (old != NULL && strcmp(old, text) == 0) ? NULL : text;
}

const char *compute_ct_setup_text(const Atoll__Lxc__V1__Setup *setup, const char *path, const char *old,
                                  struct atl_arena *arena)
{
    if (strcmp(path, "/etc/hostname") == 0)
        return text_if_changed(old, atl_arena_format(arena, "%s\n", short_hostname(arena, setup->hostname)));
    if (strcmp(path, "/etc/hosts") == 0)
        return text_if_changed(old, hosts_text(setup, old, arena));
    if (strcmp(path, "/etc/resolv.conf") == 0)
        return text_if_changed(old, resolv_text(setup, old, arena));
    if (strcmp(path, GETTY_FOLDER "/atoll.conf") == 0)
        return text_if_changed(old, getty_text);
    if (strcmp(path, TARGET_FOLDER "/atoll.conf") == 0)
        return text_if_changed(old, target_text);
    if (strcmp(path, "/etc/machine-id") == 0)
        return text_if_changed(old, machine_id_text(setup, old));
    if (strcmp(path, "/etc/shadow") == 0)
        return text_if_changed(old, shadow_text(setup, old, arena));
    if (strcmp(path, "/etc/passwd") == 0)
        return text_if_changed(old, set_root_field(old, 1, "x", "root:x:0:0:root:/root:/bin/sh", arena));
    if (atl_text_ends(path, KEYS_FILE))
        return text_if_changed(old, keys_text(setup, old, arena));
    return text_if_changed(old, compute_ct_setup_net_text(setup, path, old, arena));
}
