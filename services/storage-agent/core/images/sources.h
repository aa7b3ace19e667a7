/* The sources of the image catalogue: the built-in ones, and the file images.cfg. Results live in the arena.
 */
#ifndef STORAGE_CORE_IMAGES_SOURCES_H
#define STORAGE_CORE_IMAGES_SOURCES_H

#include "atoll/image/v1/catalogue.pb-c.h"
#include "pure/config/collection.h"

#define STORAGE_SOURCES_FILE "images.cfg"
/* Has a line "ID URL" for each URL with a password. images.cfg has the same URL with a mask. */
#define STORAGE_SOURCE_PASSWORDS "priv/storage/images.urls"

constexpr int STORAGE_SOURCES_MAX = 256;

struct storage_sources {
    /* The administrator's sources come first. A section with the id of a built-in source changes its
     * settings. */
    Atoll__Image__V1__SourceRow **rows;
    size_t count;
    struct atl_objects file; /* message: Source */
};

/* Leaves out a section that is not valid. Errors: ATL_E_STATE images.cfg is not text. */
enum atl_code storage_sources_read(const char *builtin, const char *text, size_t length,
                                   struct atl_arena *arena, struct storage_sources *ret_sources,
                                   struct atl_error *err);

/* Replaces the masks in the rows and sections with the passwords from the text of STORAGE_SOURCE_PASSWORDS.
 */
void storage_sources_add_passwords(struct storage_sources *sources, const char *passwords,
                                   struct atl_arena *arena);
/* Masks the passwords in the URLs of a source. */
void storage_source_mask(Atoll__Image__V1__SourceSettings *settings, struct atl_arena *arena);

/* The new texts of the two files. */
struct storage_source_files {
    struct atl_buf sources;
    struct atl_buf passwords;
};

/* Returns the source with this id, or NULL. */
Atoll__Image__V1__SourceRow *storage_sources_find(const struct storage_sources *sources, const char *id);
/* True if the source has this type, has a URL and is not disabled. */
bool storage_source_offers(const Atoll__Image__V1__SourceRow *source, const char *type);

/*
 * Adds, changes or removes a source, and appends the new texts of the files.
 * Errors: those of atl_objects_change().
 */
enum atl_code storage_sources_change(const struct storage_sources *sources, struct atl_change *change,
                                     struct storage_source_files *out, struct atl_error *err);

#endif
