/* The health checks, which find the warnings. A check that cannot run says why, and its old warnings stay. */
#ifndef NODE_HEALTH_CHECKS_H
#define NODE_HEALTH_CHECKS_H

#include "atoll/storage/v1/storage.pb-c.h"
#include "core/guests.h"
#include "core/warnings.h"
#include "program/host.h"

struct node_checks {
    struct node_findings own;
    struct node_findings cluster;
    bool is_thorough;          /* also run the costly checks; they are due once an hour */
    bool leads;                /* this node keeps the warnings of the cluster */
    struct atl_list online;    /* the names of the nodes */
    struct atl_list unchecked; /* "KIND: REASON" for each check that could not run */
    struct node_guests guests; /* after node_read_guests() */
    bool has_guests;
    struct atl_list stopped_services;
    bool has_silent_agent;
};

struct node_sections {
    struct atl_section *items;
    size_t count;
};

struct node_checks node_run_checks(struct atl_oneshot *call, bool is_thorough);
/* True for a service of Atoll. */
bool node_is_own_service(const char *name);

/* backups.c */
enum atl_code node_check_backups(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err);

struct atl_list node_list_online(const Atoll__Cluster__V1__GetStatusReply *status, struct atl_arena *arena);

/* facts.c: these ask the other services of this node. */
enum atl_code node_read_status(struct atl_oneshot *call,
                               const Atoll__Cluster__V1__GetStatusReply **ret_status, struct atl_error *err);
/* Lists the cluster's resources of one type: "vm" or "node". */
enum atl_code node_read_resources(struct atl_oneshot *call, const char *type,
                                  const Atoll__Cluster__V1__ListResourcesReply **ret_rows,
                                  struct atl_error *err);
/* Lists the enabled storages. content may be NULL. */
enum atl_code node_read_storages(struct atl_oneshot *call, const char *content,
                                 const Atoll__Storage__V1__ListOnNodeReply **ret_rows, struct atl_error *err);
/* Fills checks->guests with the guests of this node, once for each round. */
enum atl_code node_read_guests(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err);
/* Reads a file that pure/config/files.h knows as a section file. A missing file has no sections. */
enum atl_code node_read_sections(struct atl_oneshot *call, const char *path,
                                 struct node_sections *ret_sections, struct atl_error *err);

enum atl_code node_check_silence(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err);
enum atl_code node_check_stores(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err);
enum atl_code node_check_watchdog(struct atl_oneshot *call, struct node_checks *checks,
                                  struct atl_error *err);
enum atl_code node_check_kvm(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err);
enum atl_code node_check_limits(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err);
enum atl_code node_check_host_name(struct atl_oneshot *call, struct node_checks *checks,
                                   struct atl_error *err);
enum atl_code node_check_packages(struct atl_oneshot *call, struct node_checks *checks,
                                  struct atl_error *err);
enum atl_code node_check_realms(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err);
enum atl_code node_check_firewall(struct atl_oneshot *call, struct node_checks *checks,
                                  struct atl_error *err);
enum atl_code node_check_exemptions(struct atl_oneshot *call, struct node_checks *checks,
                                    struct atl_error *err);
enum atl_code node_check_sites(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err);
enum atl_code node_check_fleets(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err);
enum atl_code node_check_plans(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err);

#endif
