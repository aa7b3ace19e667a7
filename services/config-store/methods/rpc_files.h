/* Show, Edit and Put: the files of the tree as an administrator reads and writes them. */
#ifndef CONFIG_METHODS_RPC_FILES_H
#define CONFIG_METHODS_RPC_FILES_H

#include "atoll/store/v1/store.pb-c.h"
#include "config.h"

void config_handle_show(struct config_service *config, struct atl_request *request,
                        const Atoll__Store__V1__ShowRequest *show);
void config_handle_edit(struct config_service *config, struct atl_request *request,
                        const Atoll__Store__V1__EditRequest *edit);
enum atl_code config_handle_put(struct config_service *config, struct atl_request *request,
                                const Atoll__Store__V1__PutRequest *put, struct atl_error *err);

/* Adds the warnings about the files that a transaction writes to the answer. */
void config_warn_about_txn(struct config_service *config, struct atl_request *request,
                           const Atoll__Store__V1__TxnRequest *txn);

/* Returns whether a listing may include this file's content. The command line prints listings in full. */
bool config_lists_content(const struct atl_request *request, const char *path);

/* The parts of rpc_store.c that these methods build on. Each answers the request, which txn must outlive. */
void config_answer_file(struct config_service *config, struct atl_request *request, const char *path);
void config_run_txn(struct config_service *config, struct atl_request *request,
                    const Atoll__Store__V1__TxnRequest *txn);

#endif
