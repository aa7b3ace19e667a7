/* Brings the tree to the stored format of these programs (decision 0061). */
#ifndef CONFIG_CLUSTER_FORMAT_H
#define CONFIG_CLUSTER_FORMAT_H

#include "atoll/cluster/v1/work.pb-c.h"
#include "cluster/cluster.h"

/*
 * Call it once the store is open, and before anything reads the tree. It marks a new tree, and migrates that
 * of a standalone node. Errors: ATL_E_STATE the tree has a newer format; those of a transaction, and of
 * config_tree_file_write().
 */
enum atl_code config_format_start(struct config_service *config, const struct config_cluster_start *start,
                                  struct atl_error *err);

/* The migration of a cluster's tree, which the leading node runs when all nodes know the format. */
struct config_format;
struct config_format *config_format_new(struct config_cluster *cluster);
void config_format_free(struct config_format **format);
/* Call it each second while the tree is writable. */
void config_format_tick(struct config_format *format);

enum atl_code config_handle_prepare_format(struct config_service *config, struct atl_request *request,
                                           const Atoll__Cluster__V1__PrepareFormatRequest *params,
                                           struct atl_error *err);

#endif
