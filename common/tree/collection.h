/* Serves and commits the objects of a section file. pure/config/collection.h makes the decisions. */
#ifndef ATL_TREE_COLLECTION_H
#define ATL_TREE_COLLECTION_H

#include "pure/config/collection.h" /* IWYU pragma: export */
#include "tree/edit.h"

/* Requires that the file stays as the cache has it, or stays missing. Returns the file, or NULL. */
const struct atl_file *atl_txn_depend(struct atl_txn *txn, const struct atl_tree_cache *cache,
                                      const char *path);
/* Removes the file if the cache has it. */
void atl_txn_discard(struct atl_txn *txn, const struct atl_tree_cache *cache, const char *path);

/* Reads the objects from the cache. Errors: ATL_E_STATE the file is not text. */
enum atl_code atl_collection_load(const struct atl_tree_cache *cache, const struct atl_collection *collection,
                                  struct atl_arena *arena, struct atl_objects *ret_objects,
                                  struct atl_error *err);
/* Adds the files of atl_objects_list_writes() to the transaction. change may be NULL. */
void atl_collection_store(const struct atl_tree_cache *cache, const struct atl_objects *objects,
                          const struct atl_change *change, struct atl_txn *txn);

/* A step of a change that needs the service, which is change->user. It may add to the transaction. */
typedef enum atl_code atl_change_fn(const struct atl_objects *objects, struct atl_change *change,
                                    struct atl_txn *txn, struct atl_error *err);

struct atl_collection_server {
    const struct atl_collection *collection;
    const struct atl_tree_cache *cache; /* must have the file, the secrets and the files that hooks read */
    struct atl_edits *edits;
    void *user;

    /* The hooks may be NULL. */
    atl_change_fn *before; /* checks the caller; may set the verb, id and type, or replace the input */
    atl_change_fn *after;  /* sees the changed objects */
    bool (*fill_row)(const struct atl_query *query, const char *id, void *row);
    void (*warn)(struct atl_request *request, void *user); /* adds warnings to the answer */
};

/*
 * Answers a request by the verb of its method: lists or shows (GET), adds (POST), changes (PUT) or removes
 * (DELETE). A change is an edit (tree/edit.h), and answers with Nothing. The server is copied.
 */
void atl_collection_answer(const struct atl_collection_server *server, struct atl_request *request,
                           const ProtobufCMessage *input);

#endif
