/* Reads domain statistics in a thread that may hang; see libvirt_survey.h. */
#include "drivers/libvirt_survey.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "io/log.h"
#include "io/process.h"
#include "io/thread.h"
#include "pure/base/base.h"

constexpr int ANSWER_S = 3;
constexpr int NAME_SIZE = 64;

struct compute_survey {
    pthread_t thread;
    pthread_cond_t changed;
    virConnectPtr connection;
    /* guarded by `lock` */
    char name[NAME_SIZE]; /* the domain that the thread reads; empty: idle */
    unsigned int id;      /* libvirt's id of that domain; a restarted guest has another one */
    struct compute_survey_answer answer;
    bool closing;
    bool abandoned; /* it is in `hanging`, and its thread frees it */
    struct compute_survey *next;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct compute_survey *hanging;

void compute_survey_answer_done(struct compute_survey_answer *answer)
{
    virDomainStatsRecordListFree(answer->records);
    free(answer->blockstats);
    *answer = (struct compute_survey_answer){0};
}

/* libvirt leaves this figure out while another job holds QEMU's monitor. */
static bool was_monitor_free(const virDomainStatsRecord *record)
{
    for (int i = 0; i < record->nparams; i++)
        if (strcmp(record->params[i].field, "balloon.rss") == 0)
            return true;
    return false;
}

/*
 * Reads the counters of the disks with query-blockstats, which touches no image. For libvirt's block group,
 * QEMU would call fstat() on each image while it holds its global lock, so a hung share would stop idle
 * guests.
 */
static struct compute_survey_answer read_statistics(const struct compute_survey *survey)
{
    const unsigned int groups = VIR_DOMAIN_STATS_STATE | VIR_DOMAIN_STATS_CPU_TOTAL |
                                VIR_DOMAIN_STATS_BALLOON | VIR_DOMAIN_STATS_VCPU | VIR_DOMAIN_STATS_INTERFACE;
    struct compute_survey_answer answer = {0};
    virDomainPtr domains[] = {virDomainLookupByName(survey->connection, survey->name), NULL};
    if (domains[0] == NULL)
        return answer;
    if (virDomainListGetStats(domains, groups, &answer.records, VIR_CONNECT_GET_ALL_DOMAINS_STATS_NOWAIT) <=
            0 ||
        (was_monitor_free(answer.records[0]) &&
         virDomainQemuMonitorCommand(domains[0], "{\"execute\":\"query-blockstats\"}", &answer.blockstats,
                                     VIR_DOMAIN_QEMU_MONITOR_COMMAND_DEFAULT) < 0))
        compute_survey_answer_done(&answer);
    (void)virDomainFree(domains[0]);
    return answer;
}

static void free_survey(struct compute_survey *survey)
{
    compute_survey_answer_done(&survey->answer);
    (void)virConnectClose(survey->connection);
    (void)pthread_cond_destroy(&survey->changed);
    free(survey);
}

static void *survey_main(void *user)
{
    struct compute_survey *survey = user;
    (void)pthread_mutex_lock(&lock);
    while (!survey->closing && !survey->abandoned) {
        if (survey->name[0] == '\0') {
            (void)pthread_cond_wait(&survey->changed, &lock);
            continue;
        }
        (void)pthread_mutex_unlock(&lock);
        const struct compute_survey_answer answer = read_statistics(survey);
        (void)pthread_mutex_lock(&lock);
        survey->answer = answer;
        survey->name[0] = '\0';
        (void)pthread_cond_broadcast(&survey->changed);
    }
    bool abandoned = survey->abandoned;
    struct compute_survey **link = &hanging;
    while (*link != NULL && *link != survey)
        link = &(*link)->next;
    if (*link != NULL)
        *link = survey->next;
    (void)pthread_mutex_unlock(&lock);
    if (abandoned)
        free_survey(survey);
    return NULL;
}

static struct compute_survey *open_survey(const char *uri)
{
    virConnectPtr connection = virConnectOpen(uri);
    if (connection == NULL)
        return NULL;
    struct compute_survey *survey = atl_new0(struct compute_survey);
    pthread_condattr_t attributes;
    survey->connection = connection;
    (void)pthread_condattr_init(&attributes);
    (void)pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    (void)pthread_cond_init(&survey->changed, &attributes);
    (void)pthread_condattr_destroy(&attributes);
    int failed = atl_thread_start(&survey->thread, survey_main, survey);
    atl_assert(failed == 0); /* fatal, like running out of memory */
    return survey;
}

static bool is_hanging(unsigned int id)
{
    bool found = false;
    (void)pthread_mutex_lock(&lock);
    for (const struct compute_survey *survey = hanging; survey != NULL; survey = survey->next)
        found = found || survey->id == id;
    (void)pthread_mutex_unlock(&lock);
    return found;
}

struct compute_survey_answer compute_survey_read(struct compute_survey **survey_pointer, const char *uri,
                                                 virDomainPtr domain)
{
    if (is_hanging(virDomainGetID(domain)))
        return (struct compute_survey_answer){0};
    if (*survey_pointer != NULL && virConnectIsAlive((*survey_pointer)->connection) != 1)
        compute_survey_close(survey_pointer);
    if (*survey_pointer == NULL)
        *survey_pointer = open_survey(uri);
    struct compute_survey *survey = *survey_pointer;
    if (survey == NULL)
        return (struct compute_survey_answer){0};
    struct timespec end;
    (void)clock_gettime(CLOCK_MONOTONIC, &end);
    end.tv_sec += ANSWER_S;
    (void)pthread_mutex_lock(&lock);
    (void)atl_copy(survey->name, sizeof survey->name, virDomainGetName(domain));
    survey->id = virDomainGetID(domain);
    (void)pthread_cond_broadcast(&survey->changed);
    int expired = 0;
    while (survey->name[0] != '\0' && expired == 0)
        expired = pthread_cond_timedwait(&survey->changed, &lock, &end);
    const struct compute_survey_answer answer = survey->answer;
    survey->answer = (struct compute_survey_answer){0};
    if (survey->name[0] != '\0') {
        (void)pthread_detach(survey->thread);
        survey->abandoned = true;
        survey->next = hanging;
        hanging = survey;
        *survey_pointer = NULL;
    }
    (void)pthread_mutex_unlock(&lock);
    return answer;
}

void compute_survey_close(struct compute_survey **survey)
{
    if (*survey == NULL)
        return;
    (void)pthread_mutex_lock(&lock);
    (*survey)->closing = true;
    (void)pthread_cond_broadcast(&(*survey)->changed);
    (void)pthread_mutex_unlock(&lock);
    (void)pthread_join((*survey)->thread, NULL);
    free_survey(*survey);
    *survey = NULL;
}

/* It runs virt-admin, because the library of that program cannot share a process with libvirt's. */
void compute_survey_raise_workers(void)
{
    static const char *const argv[] = {
        "virt-admin", "--connect", "libvirtd:///system", "srv-threadpool-set", "libvirtd", "--max-workers",
        "1024",       NULL};
    struct atl_error error = {0};
    if (atl_process_run(&(const struct atl_process_options){.argv = argv, .timeout = 5 * ATL_SECOND}, NULL,
                        NULL, &error) != ATL_OK)
        atl_log(ATL_WARNING, "engine-workers",
                "cannot raise max_workers of libvirtd, so VMs that hang may delay the others: %s",
                error.text);
}
