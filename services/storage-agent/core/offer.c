/* The volumes that Proxmox VE offers; see offer.h. */
#include "core/offer.h"

#include <string.h>

#include "pure/base/text.h"
#include "pure/storage/storage_types.h"

static bool is_offered(const struct storage_offer *offer, const char *stream, struct atl_arena *arena)
{
    return stream != NULL && strstr(atl_arena_format(arena, ",%s,", offer->streams),
                                    atl_arena_format(arena, ",%s,", stream)) != NULL;
}

/* Returns "disk-0" for "7/vm-7-disk-0.raw" and for "base-5-disk-1/subvol-7-disk-0", or NULL. */
static const char *own_part(const char *volname, struct atl_arena *arena)
{
    const char *file = strrchr(volname, '/') != NULL ? strrchr(volname, '/') + 1 : volname;
    const char *id = file + strcspn(file, "-");
    const size_t digits = *id == '-' ? strspn(id + 1, "0123456789") : 0;
    if (digits == 0 || id[1 + digits] != '-')
        return NULL;
    const char *part = id + 2 + digits;
    return atl_arena_strndup(arena, part, strcspn(part, "."));
}

/* Returns the stream and the format of the volume that it gives, or NULL. */
static const char *choose_stream(const struct storage_definition *storage, const struct storage_offer *offer,
                                 struct atl_arena *arena, enum storage_format *ret_format)
{
    const bool is_image = offer->format == STORAGE_QCOW2 || offer->format == STORAGE_VMDK;
    const char *native = is_image ? NULL : atl_storage_type_of(storage->type_name)->stream;
    const char *plain = offer->format == STORAGE_SUBVOL
                            ? "tar+size"
                            : atl_arena_format(arena, "%s+size", storage_format_to_text(offer->format));
    const bool takes_plain = (storage_formats_of(storage->type->formats) & 1U << offer->format) != 0 &&
                             (!is_image || storage_access_of(storage) != STORAGE_DEVICES);
    *ret_format = offer->format;
    /* A plain stream is checked and confined, so the storage's own serves only where it must. */
    if (takes_plain && is_offered(offer, plain, arena) && (is_image || !offer->with_snapshots))
        return plain;
    if (is_offered(offer, native, arena))
        return native;
    *ret_format = STORAGE_RAW;
    return is_image && !offer->with_snapshots && is_offered(offer, "raw+size", arena) ? "raw+size" : NULL;
}

enum atl_code storage_offer_accept(const struct storage_definition *storage,
                                   const struct storage_offer *offer, struct atl_arena *arena,
                                   struct storage_acceptance *ret_acceptance, struct atl_error *err)
{
    enum storage_format format = STORAGE_RAW;
    const char *stream = choose_stream(storage, offer, arena, &format);
    const char *part = own_part(offer->volname, arena);
    if (part == NULL)
        return atl_fail(err, ATL_E_INVALID, "volname", "'%s' is not the name of a guest's volume",
                        offer->volname);
    if (stream == NULL)
        return atl_fail(err, ATL_E_INVALID, "export_formats",
                        "storage '%s' cannot take the %s volume '%s'%s from the streams '%s'; choose another "
                        "storage, or move the volume to a raw image on the source first",
                        storage->id, storage_format_to_text(offer->format), offer->volname,
                        offer->with_snapshots ? " with its snapshots" : "", offer->streams);
    const struct storage_alloc_options options = {
        .vmid = offer->vmid,
        .purpose = offer->purpose,
        .format = storage_format_to_text(format),
        .name = atl_arena_format(arena, "%s-%" PRIu32 "-%s", format == STORAGE_SUBVOL ? "subvol" : "vm",
                                 offer->vmid, part),
        .size_bytes = 1};
    struct storage_plan plan;
    ATL_TRY(storage_plan_alloc(storage, &options, &plan, err));
    *ret_acceptance = (struct storage_acceptance){
        .stream = stream, .volume = plan.volume, .may_rename = !atl_text_is(part, "cloudinit")};
    return ATL_OK;
}
