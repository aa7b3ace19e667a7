/* What collection.c and collection_change.c share. */
#ifndef ATL_PURE_COLLECTION_INTERNAL_H
#define ATL_PURE_COLLECTION_INTERNAL_H

#include "pure/config/collection.h"

static inline const char *atl_collection_id_field(const struct atl_collection *collection)
{
    return collection->id_field ?: "id";
}

static inline const char *atl_collection_id_parameter(const struct atl_collection *collection)
{
    return collection->id_parameter ?: atl_collection_id_field(collection);
}

const char *atl_object_type(const struct atl_objects *objects, const struct atl_section *section);
/* Returns the section with this id if it has the collection's type, or NULL. */
struct atl_section *atl_objects_select(const struct atl_objects *objects, const char *id, bool takes_faulty);
/* Sets ATL_E_ABSENT. field may be NULL. */
void atl_collection_report_absent(const struct atl_collection *collection, const char *field, const char *id,
                                  struct atl_error *err);

#endif
