/* Reads domain statistics in a thread that may hang; see libvirt_survey.h. */
#include "drivers/libvirt_survey.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "io/thread.h"
#include "pure/base.h"

enum { ANSWER_S = 3, NAME_SIZE = 64, PLAIN_IDS = 1024 };

struct compute_survey {
    pthread_t thread;
    pthread_cond_t changed;
    virConnectPtr connection;
    unsigned int plain_ids[PLAIN_IDS]; /* only for the thread; domains for which is_streaming() was false */
    /* guarded by `lock` */
    char name[NAME_SIZE]; /* the domain that the thread reads; empty: idle */
    unsigned int id;      /* libvirt's id of that domain; a restarted guest has another one */
    virDomainStatsRecordPtr *records;
    bool closing;
    bool abandoned; /* it is in `hanging`, and its thread frees it */
    struct compute_survey *next;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct compute_survey *hanging;

/*
 * True until libvirt has dismissed the last stream job of a live restore. A domain gets such a backing image
 * only at its start, and each start gives it a new id.
 */
static bool is_streaming(struct compute_survey *survey, virDomainPtr domain)
{
    const unsigned int id = virDomainGetID(domain);
    if (survey->plain_ids[id % PLAIN_IDS] == id)
        return false;
    ATL_FREE_AT_EXIT char *xml = virDomainGetXMLDesc(domain, 0);
    if (xml == NULL || strstr(xml, "<backingStore type='network'") != NULL)
        return true;
    survey->plain_ids[id % PLAIN_IDS] = id;
    return false;
}

static virDomainStatsRecordPtr *read_statistics(struct compute_survey *survey)
{
    unsigned int groups = VIR_DOMAIN_STATS_STATE | VIR_DOMAIN_STATS_CPU_TOTAL | VIR_DOMAIN_STATS_BALLOON |
                          VIR_DOMAIN_STATS_VCPU | VIR_DOMAIN_STATS_INTERFACE;
    virDomainStatsRecordPtr *records = NULL;
    virDomainPtr domains[] = {virDomainLookupByName(survey->connection, survey->name), NULL};
    if (domains[0] == NULL)
        return NULL;
    /*
     * For this group, libvirt sends query-named-block-nodes. QEMU 7.2 then crashes if a stream job has ended
     * and is not yet dismissed, because the job's filter node has lost its child.
     */
    if (!is_streaming(survey, domains[0]))
        groups |= VIR_DOMAIN_STATS_BLOCK;
    int count = virDomainListGetStats(domains, groups, &records, VIR_CONNECT_GET_ALL_DOMAINS_STATS_NOWAIT);
    (void)virDomainFree(domains[0]);
    if (count > 0)
        return records;
    virDomainStatsRecordListFree(records);
    return NULL;
}

static void free_survey(struct compute_survey *survey)
{
    virDomainStatsRecordListFree(survey->records);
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
        virDomainStatsRecordPtr *records = read_statistics(survey);
        (void)pthread_mutex_lock(&lock);
        survey->records = records;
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

virDomainStatsRecordPtr *compute_survey_read(struct compute_survey **survey_pointer, const char *uri,
                                             virDomainPtr domain)
{
    if (is_hanging(virDomainGetID(domain)))
        return NULL;
    if (*survey_pointer != NULL && virConnectIsAlive((*survey_pointer)->connection) != 1)
        compute_survey_close(survey_pointer);
    if (*survey_pointer == NULL)
        *survey_pointer = open_survey(uri);
    struct compute_survey *survey = *survey_pointer;
    if (survey == NULL)
        return NULL;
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
    virDomainStatsRecordPtr *records = survey->records;
    survey->records = NULL;
    if (survey->name[0] != '\0') {
        (void)pthread_detach(survey->thread);
        survey->abandoned = true;
        survey->next = hanging;
        hanging = survey;
        *survey_pointer = NULL;
    }
    (void)pthread_mutex_unlock(&lock);
    return records;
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
