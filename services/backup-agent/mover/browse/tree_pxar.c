/* The files of the pxar archives in a snapshot. */
#include <string.h>

#include "browse.h"

constexpr int PIECE_BYTES = 256 << 10;

struct stream {
    struct backup_browse *browse;
    struct backup_browse_part *part;
};

struct archive {
    struct stream metadata, payload;
    struct atl_pxar_reader *reader;
};

static void archive_done(struct archive *archive)
{
    atl_pxar_reader_free(&archive->reader);
}

static enum atl_code read_stream(void *user, uint64_t offset, void *bytes, size_t size, struct atl_error *err)
{
    const struct stream *stream = user;
    return backup_browse_read(stream->browse, stream->part, offset, bytes, size, err);
}

/* Returns the path inside the archive. */
static const char *open_archive(struct archive *archive, struct backup_browse *browse, const char *path)
{
    struct backup_browse_part *part = backup_browse_find(browse, path);
    ATL_FREE_AT_EXIT char *payload_name = atl_strdup(part->name);
    char *ending = strstr(payload_name, ".mpxar.didx");
    if (ending)
        ending[1] = 'p';
    archive->metadata = (struct stream){browse, part};
    archive->payload = (struct stream){browse, ending ? backup_browse_find(browse, payload_name) : NULL};
    const struct backup_browse_part *other = archive->payload.part;
    struct atl_pxar_source metadata = {read_stream, &archive->metadata, part->size};
    struct atl_pxar_source payload = {read_stream, &archive->payload, other ? other->size : 0};
    archive->reader = atl_pxar_reader_new(&metadata, other ? &payload : NULL);
    return backup_browse_path_below(path, part->name);
}

static enum atl_code on_listed(const struct atl_pxar_entry *entry, void *user, struct atl_error *err)
{
    return backup_browse_listing_add(user, atl_pxar_path_name(entry->path), entry, err);
}

static enum atl_code list_folder(struct backup_browse *browse, struct backup_browse_listing *listing,
                                 struct atl_error *err)
{
    ATL_CLEANUP(archive_done) struct archive archive = {0};
    const char *inner = open_archive(&archive, browse, listing->folder);
    return atl_pxar_list(archive.reader, inner, on_listed, listing, err);
}

static enum atl_code send_entry(const struct archive *archive, const struct atl_pxar_entry *entry,
                                char *piece, const struct backup_browse_sink *sink, struct atl_error *err)
{
    const char *top = archive->metadata.part->name;
    ATL_FREE_AT_EXIT char *path = atl_format("%s%s%s", top, *entry->path ? "/" : "", entry->path);
    ATL_FREE_AT_EXIT char *target =
        entry->kind == ATL_PXAR_HARDLINK ? atl_format("%s/%s", top, entry->link) : NULL;
    struct atl_pxar_entry outer = *entry;
    outer.path = path;
    outer.link = target ? target : entry->link;
    ATL_TRY(sink->add(sink->user, &outer, err));
    size_t size = outer.kind == ATL_PXAR_FILE ? PIECE_BYTES : 0;
    for (uint64_t offset = 0; size > 0; offset += size) {
        ATL_TRY(atl_pxar_read(archive->reader, piece, PIECE_BYTES, &size, err));
        if (size > 0)
            ATL_TRY(sink->write(sink->user, offset, piece, size, err));
    }
    return ATL_OK;
}

static enum atl_code walk_paths(struct backup_browse *browse, const char *const *paths, size_t count,
                                const struct backup_browse_sink *sink, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *piece = atl_alloc0(PIECE_BYTES);
    enum atl_code code = ATL_OK;
    for (size_t i = 0; i < count && code == ATL_OK; i++) {
        ATL_CLEANUP(archive_done) struct archive archive = {0};
        const struct atl_pxar_entry *entry = NULL;
        const char *inner = open_archive(&archive, browse, paths[i]);
        code = atl_pxar_seek(archive.reader, inner, err);
        while (code == ATL_OK && (code = atl_pxar_next(archive.reader, &entry, err)) == ATL_OK && entry)
            code = send_entry(&archive, entry, piece, sink, err);
    }
    return code;
}

const struct backup_browse_tree backup_browse_pxar_tree = {list_folder, walk_paths};
