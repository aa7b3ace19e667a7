/*
 * Serves and commits the objects of config-store's own section files. Other services use common's
 * tree/collection.h, which sends the same writes over the bus.
 */
#ifndef CONFIG_TREE_OBJECTS_H
#define CONFIG_TREE_OBJECTS_H

#include "pure/config/collection.h" /* IWYU pragma: export */
#include "tree/file_edit.h"

/* Reads the objects from a tree. Errors: as atl_objects_read(). */
enum atl_code config_objects_load(const struct config_tree *tree, const struct atl_collection *collection,
                                  struct atl_arena *arena, struct atl_objects *ret_objects,
                                  struct atl_error *err);

/* Returns the change that a request asks for. Its hooks read the tree with the writes in progress. */
struct atl_change config_change_of(struct atl_request *request, const ProtobufCMessage *input);

/* Adds the files of atl_objects_list_writes() to the edit, and removes the permissions on a removed object.
 */
void config_edit_objects(struct config_edit *edit, const struct atl_objects *objects,
                         const struct atl_change *change);

struct config_collection_server {
    const struct atl_collection *collection;
    struct config_service *config;
    void *user; /* for fill_row */

    /* The hooks may be NULL. `after` checks a change, and may add files to the edit. */
    enum atl_code (*after)(struct config_edit *edit, const struct atl_change *change, struct atl_error *err);
    bool (*fill_row)(const struct atl_query *query, const char *id, void *row);
};

/* Lists, shows, adds, changes or removes, by the verb of the request's method. The server is copied. */
void config_collection_answer(const struct config_collection_server *server, struct atl_request *request,
                              const ProtobufCMessage *input);

#endif
