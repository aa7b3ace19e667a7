/* The pxar writer and reader, the catalog, and extraction into a folder. */
#include "atl_test.h"

#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/extract.h"
#include "backup/format/catalog.h"
#include "backup/format/posix_acl.h"
#include "io/fs.h"
#include "pxar_memory.h"

#define RULE(tag, permissions) tag, 0, permissions, 0, 255, 255, 255, 255
static const uint8_t acl[] = {2, 0,  0, 0, RULE(1, 7), 2,          0,           6,
                              0, 33, 0, 0, 0,          RULE(4, 4), RULE(16, 5), RULE(32, 0)};
static const struct atl_pxar_xattr xattrs[] = {
    {"user.a", (const uint8_t *)"x\0y", 3},
    {"security.capability", (const uint8_t *)"caps", 4},
    {ATL_POSIX_ACL_ACCESS, acl, sizeof acl},
    {ATL_POSIX_ACL_DEFAULT, acl, sizeof acl},
};
static const struct atl_pxar_entry entries[] = {
    {.path = "", .kind = ATL_PXAR_FOLDER, .mode = 0755},
    {.path = "a", .kind = ATL_PXAR_FOLDER, .mode = 0750, .xattrs = xattrs, .xattr_count = 4, .project = 7},
    {.path = "a/file",
     .kind = ATL_PXAR_FILE,
     .mode = 04644,
     .uid = 5,
     .mtime_s = -3,
     .mtime_ns = 9,
     .size = 5},
    {.path = "a/void", .kind = ATL_PXAR_FOLDER, .mode = 0700},
    {.path = "b", .kind = ATL_PXAR_FOLDER, .mode = 0700},
    {.path = "b/fifo", .kind = ATL_PXAR_FIFO, .mode = 0600},
    {.path = "b/hard", .kind = ATL_PXAR_HARDLINK, .link = "a/file"},
    {.path = "b/soft", .kind = ATL_PXAR_SYMLINK, .mode = 0777, .link = "/nowhere"},
    {.path = "null", .kind = ATL_PXAR_CHARACTER, .major = 1, .minor = 3},
    {.path = "socket", .kind = ATL_PXAR_SOCKET},
};

struct streams {
    struct atl_buf archive;
    struct atl_buf payload;
};

static void streams_done(struct streams *streams)
{
    atl_buf_done(&streams->archive);
    atl_buf_done(&streams->payload);
}
#define STREAMS_AT_EXIT ATL_CLEANUP(streams_done)

static struct streams write_entries(const struct atl_pxar_entry *list, size_t count, bool is_split)
{
    struct streams out = {0};
    ATL_PXAR_WRITER_AT_EXIT struct atl_pxar_writer *writer =
        atl_pxar_writer_new(&(struct atl_pxar_sink){memory_write, &out.archive}, is_split);
    for (size_t i = 0; i < count; i++) {
        struct atl_pxar_entry entry = list[i];
        uint8_t header[ATL_PXAR_HEADER_SIZE];
        entry.is_reference = is_split;
        entry.payload_offset = out.payload.length;
        assert_int_equal(atl_pxar_add(writer, &entry, NULL), ATL_OK);
        assert_int_equal(atl_pxar_write(writer, "hello", is_split ? 0 : entry.size, NULL), ATL_OK);
        atl_pxar_payload_header(ATL_PXAR_PAYLOAD_FILE, entry.size, header);
        atl_buf_add(&out.payload, header, sizeof header);
        atl_buf_add(&out.payload, "hello", entry.size);
    }
    assert_int_equal(atl_pxar_finish(writer, NULL), ATL_OK);
    return out;
}

static void expect_next(struct atl_pxar_reader *reader, const struct atl_pxar_entry *expected)
{
    const struct atl_pxar_entry *entry = NULL;
    char content[8];
    size_t size = 0;
    assert_int_equal(atl_pxar_next(reader, &entry, NULL), ATL_OK);
    assert_true((entry == NULL) == (expected == NULL));
    if (entry == NULL || expected == NULL)
        return;
    assert_string_equal(entry->path, expected->path);
    assert_true(entry->kind == expected->kind && entry->mode == expected->mode &&
                entry->uid == expected->uid);
    assert_true(entry->mtime_s == expected->mtime_s && entry->mtime_ns == expected->mtime_ns);
    assert_true(entry->minor == expected->minor && entry->project == expected->project);
    if (expected->link != NULL)
        assert_string_equal(entry->link, expected->link);
    assert_int_equal(entry->xattr_count, expected->xattr_count);
    for (size_t i = 0; i < expected->xattr_count; i++) {
        assert_string_equal(entry->xattrs[i].name, expected->xattrs[i].name);
        assert_int_equal(entry->xattrs[i].size, expected->xattrs[i].size);
        assert_memory_equal(entry->xattrs[i].value, expected->xattrs[i].value, entry->xattrs[i].size);
    }
    assert_int_equal(atl_pxar_read(reader, content, sizeof content, &size, NULL), ATL_OK);
    assert_int_equal(size, expected->size);
    assert_memory_equal(content, "hello", size);
}

static void siphash_gives_the_published_answer(void **)
{
    const uint8_t message[] = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14};
    assert_true(atl_siphash(0x0706050403020100, 0x0f0e0d0c0b0a0908, message, 15) == 0xa129ca6149be45e5);
}

static void every_entry_comes_back_in_sequence_and_by_path(void **)
{
    for (int is_split = 0; is_split < 2; is_split++) {
        STREAMS_AT_EXIT struct streams in = write_entries(entries, ATL_COUNT(entries), is_split != 0);
        ATL_PXAR_READER_AT_EXIT struct atl_pxar_reader *reader = memory_reader_new(&in.archive, &in.payload);
        for (size_t i = 0; i < ATL_COUNT(entries); i++)
            expect_next(reader, &entries[i]);
        expect_next(reader, NULL);
        for (size_t i = 0; i < ATL_COUNT(entries); i++) {
            assert_int_equal(atl_pxar_seek(reader, entries[i].path, NULL), ATL_OK);
            expect_next(reader, &entries[i]);
            if (entries[i].kind != ATL_PXAR_FOLDER)
                expect_next(reader, NULL);
        }
        assert_int_equal(atl_pxar_seek(reader, "/a/none", NULL), ATL_E_ABSENT);
        assert_int_equal(atl_pxar_seek(reader, "b/soft/x", NULL), ATL_E_ABSENT);
    }
}

static enum atl_code count_entry(const struct atl_pxar_entry *entry, void *user, struct atl_error *)
{
    size_t *count = user;
    assert_int_equal(strtoul(entry->path, NULL, 10), ++*count);
    return ATL_OK;
}

static void folders_of_all_sizes_are_searched_and_listed(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_pxar_entry list[70] = {entries[0]};
    for (size_t count = 1; count < ATL_COUNT(list); count++) {
        size_t listed = 0;
        STREAMS_AT_EXIT struct streams in = write_entries(list, count, false);
        ATL_PXAR_READER_AT_EXIT struct atl_pxar_reader *reader = memory_reader_new(&in.archive, &in.payload);
        for (size_t i = 1; i < count; i++) {
            assert_int_equal(atl_pxar_seek(reader, list[i].path, NULL), ATL_OK);
            expect_next(reader, &list[i]);
        }
        assert_int_equal(atl_pxar_list(reader, "/", count_entry, &listed, NULL), ATL_OK);
        assert_int_equal(listed, count - 1);
        list[count] =
            (struct atl_pxar_entry){.path = atl_arena_format(&arena, "%03zu", count), .kind = ATL_PXAR_FILE};
    }
}

static void an_archive_that_is_cut_anywhere_is_damaged(void **)
{
    STREAMS_AT_EXIT struct streams in = write_entries(entries, ATL_COUNT(entries), false);
    while (in.archive.length > 0) {
        in.archive.length--;
        ATL_PXAR_READER_AT_EXIT struct atl_pxar_reader *reader = memory_reader_new(&in.archive, &in.payload);
        const struct atl_pxar_entry *entry = NULL;
        struct atl_error error = {0};
        while (atl_pxar_next(reader, &entry, &error) == ATL_OK)
            assert_non_null(entry);
        assert_non_null(strstr(error.text, "damaged"));
    }
}

static void the_catalog_lists_folders_from_the_leaves_up(void **)
{
    static const char expected[] = "\x91\xfd\x60\xf9\xc4\x67\x58\xd5"
                                   "\x09\1f\4file\5\0"
                                   "\5\1d\1a\x0a"
                                   "\5\1d\1r\6"
                                   "\x18\0\0\0\0\0\0";
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    ATL_CATALOG_AT_EXIT struct atl_catalog *catalog =
        atl_catalog_new(&(struct atl_pxar_sink){memory_write, &out}, "r");
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(atl_catalog_add(catalog, &entries[i], NULL), ATL_OK);
    assert_int_equal(atl_catalog_finish(catalog, NULL), ATL_OK);
    assert_int_equal(out.length, sizeof expected);
    assert_memory_equal(out.data, expected, sizeof expected);
}

static int remove_one(const char *path, const struct stat *, int, struct FTW *)
{
    return remove(path);
}

static void extraction_copies_outside_targets_and_follows_no_link(void **)
{
    char folder[] = "/tmp/atoll-pxar-XXXXXX";
    char text[8];
    assert_non_null(mkdtemp(folder));
    ATL_CLOSE_AT_EXIT int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    STREAMS_AT_EXIT struct streams in = write_entries(entries, ATL_COUNT(entries), true);
    ATL_PXAR_READER_AT_EXIT struct atl_pxar_reader *reader = memory_reader_new(&in.archive, &in.payload);
    const struct atl_extract_options options = {.without_owners = true};
    assert_int_equal(atl_pxar_seek(reader, "b", NULL), ATL_OK);
    assert_int_equal(atl_pxar_extract(reader, fd, &options, NULL), ATL_OK);
    (void)atl_fs_read_text("hard", text, sizeof text, &(struct atl_fs_read_options){.folder_fd = &fd}, NULL);
    assert_string_equal(text, "hello");

    ATL_EXTRACTOR_AT_EXIT struct atl_extractor *extractor = atl_extractor_new(fd, &options);
    struct atl_pxar_entry entry = {.path = "link", .kind = ATL_PXAR_SYMLINK, .link = folder};
    assert_int_equal(atl_extractor_begin(extractor, &entry, NULL), ATL_OK);
    entry = (struct atl_pxar_entry){.path = "link/file", .kind = ATL_PXAR_FILE};
    assert_int_equal(atl_extractor_begin(extractor, &entry, NULL), ATL_E_IO);
    entry.path = "x/../file";
    assert_int_equal(atl_extractor_begin(extractor, &entry, NULL), ATL_E_INVALID);
    assert_int_equal(faccessat(fd, "file", F_OK, 0), -1);
    assert_int_equal(nftw(folder, remove_one, 4, FTW_DEPTH | FTW_PHYS), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(siphash_gives_the_published_answer),
        cmocka_unit_test(every_entry_comes_back_in_sequence_and_by_path),
        cmocka_unit_test(folders_of_all_sizes_are_searched_and_listed),
        cmocka_unit_test(an_archive_that_is_cut_anywhere_is_damaged),
        cmocka_unit_test(the_catalog_lists_folders_from_the_leaves_up),
        cmocka_unit_test(extraction_copies_outside_targets_and_follows_no_link),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
