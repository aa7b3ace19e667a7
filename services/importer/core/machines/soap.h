/* The requests and answers of VMware's SOAP interface. All texts live in the arena. */
#ifndef IMPORTER_CORE_MACHINES_SOAP_H
#define IMPORTER_CORE_MACHINES_SOAP_H

#include "pure/base/error.h"
#include "pure/formats/xml.h"

struct importer_soap_call {
    const char *method;
    const char *type; /* of the object that has the method */
    const char *object;
    const char *arguments; /* XML; may be NULL */
};

const char *importer_soap_request(const struct importer_soap_call *call, struct atl_arena *arena);

/* These return the arguments of Login, CreateContainerView and RetrievePropertiesEx. paths ends with NULL. */
const char *importer_soap_login(const char *username, const char *password, struct atl_arena *arena);
const char *importer_soap_view(const char *container_type, const char *container, const char *type,
                               struct atl_arena *arena);
const char *importer_soap_retrieve(const char *view, const char *type, const char *const *paths,
                                   struct atl_arena *arena);

/*
 * Checks an answer for faults, and returns the element that holds `returnval`.
 * Errors: ATL_E_DENIED the password is wrong; ATL_E_UNAUTHENTICATED the session has ended; ATL_E_IO.
 */
enum atl_code importer_soap_answer(const struct atl_xml *envelope, struct atl_arena *arena,
                                   const struct atl_xml **ret_response, struct atl_error *err);

/* The elements `objects` of the answers to RetrievePropertiesEx. */
struct importer_soap_objects {
    const struct atl_xml **items;
    size_t count;
    size_t capacity;
};

/* Adds the objects of one answer. Returns the token for the next page, or "" after the last. */
const char *importer_soap_add_objects(struct importer_soap_objects *objects, const struct atl_xml *response,
                                      struct atl_arena *arena);
/* Returns a property of the object, or "" if it is missing. */
const char *importer_soap_property(const struct atl_xml *object, const char *path, struct atl_arena *arena);
/*
 * Returns the path of a datacenter, such as "FOLDER/DC1". The datacenter and the folders must have the
 * properties name and parent.
 */
const char *importer_soap_datacenter_path(const struct atl_xml *datacenter,
                                          const struct importer_soap_objects *folders,
                                          struct atl_arena *arena);
/*
 * Returns the name of the datastore with this UUID or name, or NULL. The datastores must have the properties
 * name and summary.url.
 */
const char *importer_soap_datastore_name(const struct importer_soap_objects *datastores, const char *volume,
                                         struct atl_arena *arena);

#endif
