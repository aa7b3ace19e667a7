/* The image catalogue of one node: what can be downloaded, and what is there. Results live in the arena. */
#ifndef STORAGE_CORE_IMAGES_CATALOGUE_H
#define STORAGE_CORE_IMAGES_CATALOGUE_H

#include "core/images/sources.h"
#include "core/volume.h"

/* A file on a storage. */
struct storage_stock {
    const char *volid;
    const char *file;
    enum storage_content content;
    int64_t ctime;
    const char *origin; /* see DownloadJob.origin; "": it has none; NULL: its storage cannot record one */
};

#define STORAGE_ORIGIN_TEMPLATES "templates"
#define STORAGE_ORIGIN_REGISTRY  "registry"

/* False for an upload with the name of a download, and for a download from before a change of its source. */
bool storage_origin_fits(const char *found, const char *wanted);

struct storage_catalogue {
    struct atl_arena *arena;
    struct storage_sources sources;
    Atoll__Image__V1__Index *
        *indexes; /* one for each source; NULL: it has none, or the node has not read it */
    struct storage_stock *stock;
    size_t stock_count;
};

/* An image, found by its name. */
struct storage_offer {
    const char *name;
    const Atoll__Image__V1__SourceRow *source;  /* NULL: no source has it */
    const Atoll__Image__V1__Template *template; /* NULL: it is none, or no index has it */
    enum storage_content content;
    const struct storage_stock *stock; /* its newest file, or NULL */
};

/*
 * kind: "vm", "ct" or "iso". A name without a release selects the first one that the sources name, and else
 * the newest.
 */
struct storage_offer storage_catalogue_find(const struct storage_catalogue *catalogue, const char *kind,
                                            const char *name);
/* Finds a template by the name of its file. */
struct storage_offer storage_catalogue_find_file(const struct storage_catalogue *catalogue, const char *file);

/*
 * Plans the download of an offer to a storage. The job has no policy yet.
 * Errors: ATL_E_ABSENT (field "image") the catalogue lacks it; ATL_E_INVALID its file has an unusable name.
 */
enum atl_code storage_catalogue_plan(const struct storage_catalogue *catalogue,
                                     const struct storage_offer *offer, const char *storage,
                                     Atoll__Image__V1__DownloadJob **ret_job, struct atl_error *err);

/* kind NULL: all. */
Atoll__Image__V1__ListReply *storage_catalogue_list(const struct storage_catalogue *catalogue,
                                                    const char *kind);
Atoll__Image__V1__ListTemplatesReply *storage_catalogue_appliances(const struct storage_catalogue *catalogue);

/* Returns the program that unpacks a file with this ending ("gz", "zst"), or NULL. */
const char *storage_unpacker(const char *ending);

#endif
