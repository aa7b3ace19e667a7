/* The methods every service has: replay of events, and health. */
#include <unistd.h>

#include "atoll/bus/v1/bus.msg.h"
#include "bus/handlers.h"
#include "bus/internal.h"

static void handle_ping(struct atl_bus *bus, struct atl_request *request, const Atoll__Bus__V1__PingRequest *)
{
    auto reply = pb_bus_ping_reply();
    reply.service = bus->service;
    reply.node = bus->node;
    reply.version = bus->version;
    pb_bus_ping_reply_set_pid(&reply, getpid());
    pb_bus_ping_reply_set_uptime_ns(&reply, atl_clock_monotonic() - bus->opened_at);
    (void)atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(bus_v1_Health, struct atl_bus, .Ping = handle_ping);

void atl_bus_serve_builtin(struct atl_bus *bus)
{
    ATL_SERVE(bus, bus_v1_Health, bus);
    /* A service without a publisher answers Replay with UNIMPLEMENTED. */
    atl_bus_serve_all(bus, &atl_svc_bus_v1_Events, bus->publisher != NULL ? atl_bus_replay : NULL, bus);
}
