/* Writes the headers of tar archives. */
#include "backup/format/tar.h"

#include <stdio.h>
#include <string.h>

#include "backup/format/posix_acl.h"

/* Offsets in a header. */
constexpr int NAME = 0;
constexpr int MODE = 100;
constexpr int UID = 108;
constexpr int GID = 116;
constexpr int SIZE = 124;
constexpr int MTIME = 136;
constexpr int CHECKSUM = 148;
constexpr int TYPE = 156;
constexpr int LINK = 157;
constexpr int MAGIC = 257;
constexpr int MAJOR = 329;
constexpr int MINOR = 337;
constexpr int TEXT_MAX = 100;
constexpr int SHORT_DIGITS = 7;
constexpr int LONG_DIGITS = 11;

struct member {
    char header[ATL_TAR_BLOCK];
    struct atl_buf records; /* for values that the header cannot hold */
};

size_t atl_tar_padding(uint64_t size)
{
    return (ATL_TAR_BLOCK - size % ATL_TAR_BLOCK) % ATL_TAR_BLOCK;
}

static void add_padded(struct atl_buf *out, const struct atl_buf *bytes)
{
    static const char zeros[ATL_TAR_BLOCK];
    atl_buf_add(out, bytes->data, bytes->length);
    atl_buf_add(out, zeros, atl_tar_padding(bytes->length));
}

/* A record is "LENGTH KEY=VALUE\n", and the length counts its own digits. */
static void add_record(struct atl_buf *records, const char *key, const void *value, size_t size)
{
    size_t length = strlen(key) + size + 4;
    for (size_t limit = 10; length >= limit; limit *= 10)
        length++;
    atl_buf_printf(records, "%zu %s=", length, key);
    atl_buf_add(records, value, size);
    atl_buf_char(records, '\n');
}

static void add_number_record(struct atl_buf *records, const char *key, uint64_t value)
{
    char text[24];
    add_record(records, key, text, (size_t)snprintf(text, sizeof text, "%" PRIu64, value));
}

static void set_octal(char *field, size_t digits, uint64_t value)
{
    for (size_t i = digits; i > 0; i--, value >>= 3)
        field[i - 1] = (char)('0' + (value & 7));
}

static void set_number(struct member *member, size_t field, size_t digits, const char *key, uint64_t value)
{
    const bool fits = value >> (3 * digits) == 0;
    set_octal(member->header + field, digits, fits ? value : 0);
    if (!fits)
        add_number_record(&member->records, key, value);
}

static void set_text(struct member *member, size_t field, const char *key, const char *text)
{
    memcpy(member->header + field, text, strnlen(text, TEXT_MAX));
    if (strlen(text) > TEXT_MAX)
        add_record(&member->records, key, text, strlen(text));
}

static void set_time(struct member *member, const struct atl_pxar_entry *entry)
{
    char text[48];
    const bool fits = (uint64_t)entry->mtime_s >> (3 * LONG_DIGITS) == 0;
    set_octal(member->header + MTIME, LONG_DIGITS, fits ? (uint64_t)entry->mtime_s : 0);
    /* Readers disagree about the fraction of a negative time. */
    (void)snprintf(text, sizeof text, "%" PRId64 ".%09" PRIu32, entry->mtime_s,
                   entry->mtime_s < 0 ? 0 : entry->mtime_ns);
    if (!fits || entry->mtime_ns != 0)
        add_record(&member->records, "mtime", text, strlen(text));
}

/* The names are those of star and libarchive. */
static void set_flags(struct member *member, uint64_t flags)
{
    static const char *const texts[] = {NULL, "schg", "sappnd", "schg,sappnd"};
    const char *text =
        texts[((flags & ATL_PXAR_IMMUTABLE) != 0 ? 1 : 0) + ((flags & ATL_PXAR_APPEND_ONLY) != 0 ? 2 : 0)];
    if (text != NULL)
        add_record(&member->records, "SCHILY.fflags", text, strlen(text));
}

static const char *tag_text(uint32_t tag)
{
    if (tag == ATL_POSIX_ACL_OWNER || tag == ATL_POSIX_ACL_USER)
        return "user";
    if (tag == ATL_POSIX_ACL_OWNING_GROUP || tag == ATL_POSIX_ACL_GROUP)
        return "group";
    return tag == ATL_POSIX_ACL_MASK ? "mask" : "other";
}

static bool add_acl(struct atl_buf *records, const char *key, const struct atl_pxar_xattr *xattr)
{
    static const char *const permissions[] = {"---", "--x", "-w-", "-wx", "r--", "r-x", "rw-", "rwx"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_posix_acl acl = {0};
    if (!atl_posix_acl_decode(xattr, &arena, &acl))
        return false;
    for (size_t i = 0; i < acl.count; i++) {
        const struct atl_posix_acl_rule *rule = &acl.rules[i];
        atl_buf_printf(&text, "%s:", tag_text(rule->tag));
        if (rule->tag == ATL_POSIX_ACL_USER || rule->tag == ATL_POSIX_ACL_GROUP)
            atl_buf_uint(&text, rule->id);
        atl_buf_printf(&text, ":%s\n", permissions[rule->permissions]);
    }
    add_record(records, key, text.data, text.length);
    return true;
}

static bool add_xattr(struct atl_buf *records, const struct atl_pxar_xattr *xattr)
{
    ATL_BUF_AT_EXIT struct atl_buf key = {0};
    if (strcmp(xattr->name, ATL_POSIX_ACL_ACCESS) == 0)
        return add_acl(records, "SCHILY.acl.access", xattr);
    if (strcmp(xattr->name, ATL_POSIX_ACL_DEFAULT) == 0)
        return add_acl(records, "SCHILY.acl.default", xattr);
    atl_buf_text(&key, "SCHILY.xattr.");
    for (const char *at = xattr->name; *at != '\0'; at++) {
        if (*at == '=' || *at == '%')
            atl_buf_printf(&key, "%%%02X", (unsigned int)*at);
        else
            atl_buf_char(&key, *at);
    }
    add_record(records, key.data, xattr->value, xattr->size);
    return true;
}

/* GNU's sparse format 1.0: the content begins with the list of extents. */
static void set_sparse(struct member *member, const char *name, uint64_t size,
                       const struct atl_tar_extent *extents, size_t count, struct atl_buf *map)
{
    add_number_record(&member->records, "GNU.sparse.major", 1);
    add_number_record(&member->records, "GNU.sparse.minor", 0);
    add_record(&member->records, "GNU.sparse.name", name, strlen(name));
    add_number_record(&member->records, "GNU.sparse.realsize", size);
    set_text(member, NAME, "path", "./GNUSparseFile.0/file");
    atl_buf_printf(map, "%zu\n", count + 1);
    for (size_t i = 0; i < count; i++)
        atl_buf_printf(map, "%" PRIu64 "\n%" PRIu64 "\n", extents[i].offset, extents[i].size);
    atl_buf_printf(map, "%" PRIu64 "\n0\n", size);
}

static void add_header(struct atl_buf *out, char header[ATL_TAR_BLOCK], char type)
{
    static const char magic[] = {'u', 's', 't', 'a', 'r', 0, '0', '0'};
    uint64_t sum = 0;
    header[TYPE] = type;
    memcpy(header + MAGIC, magic, sizeof magic);
    memset(header + CHECKSUM, ' ', 8);
    for (size_t i = 0; i < ATL_TAR_BLOCK; i++)
        sum += (uint8_t)header[i];
    set_octal(header + CHECKSUM, 6, sum);
    header[CHECKSUM + 6] = '\0';
    atl_buf_add(out, header, ATL_TAR_BLOCK);
}

static void add_records(struct atl_buf *out, const struct atl_buf *records)
{
    char header[ATL_TAR_BLOCK] = "./PaxHeaders/file";
    set_octal(header + MODE, SHORT_DIGITS, 0644);
    set_octal(header + UID, SHORT_DIGITS, 0);
    set_octal(header + GID, SHORT_DIGITS, 0);
    set_octal(header + SIZE, LONG_DIGITS, records->length);
    set_octal(header + MTIME, LONG_DIGITS, 0);
    add_header(out, header, 'x');
    add_padded(out, records);
}

bool atl_tar_header(const struct atl_pxar_entry *entry, const struct atl_tar_extent *extents, size_t count,
                    struct atl_buf *out)
{
    static const char types[] = "163?5?4?0?2"; /* by kind */
    const bool has_slash = entry->kind == ATL_PXAR_FOLDER && entry->path[0] != '\0';
    ATL_FREE_AT_EXIT char *name = atl_format("./%s%s", entry->path, has_slash ? "/" : "");
    ATL_BUF_AT_EXIT struct atl_buf map = {0};
    struct member member = {0};
    uint64_t size = 0;
    bool is_valid = true;
    atl_assert(entry->kind != ATL_PXAR_SOCKET);
    for (size_t i = 0; i < count; i++)
        size += extents[i].size;
    if (size < entry->size)
        set_sparse(&member, name, entry->size, extents, count, &map);
    else
        set_text(&member, NAME, "path", name);
    if (entry->link != NULL) {
        ATL_FREE_AT_EXIT char *link =
            atl_format("%s%s", entry->kind == ATL_PXAR_HARDLINK ? "./" : "", entry->link);
        set_text(&member, LINK, "linkpath", link);
    }
    set_octal(member.header + MODE, SHORT_DIGITS, entry->mode);
    set_number(&member, UID, SHORT_DIGITS, "uid", entry->uid);
    set_number(&member, GID, SHORT_DIGITS, "gid", entry->gid);
    set_number(&member, SIZE, LONG_DIGITS, "size", map.length + atl_tar_padding(map.length) + size);
    set_number(&member, MAJOR, SHORT_DIGITS, "SCHILY.devmajor", entry->major);
    set_number(&member, MINOR, SHORT_DIGITS, "SCHILY.devminor", entry->minor);
    set_time(&member, entry);
    set_flags(&member, entry->flags);
    for (size_t i = 0; i < entry->xattr_count && is_valid; i++)
        is_valid = add_xattr(&member.records, &entry->xattrs[i]);
    if (member.records.length > 0)
        add_records(out, &member.records);
    add_header(out, member.header, types[entry->kind]);
    add_padded(out, &map);
    atl_buf_done(&member.records);
    return is_valid;
}
