/*
 * FlowFabric: a durable execution engine. This header includes the whole public API.
 */
#ifndef FLOWFABRIC_FLOWFABRIC_H
#define FLOWFABRIC_FLOWFABRIC_H

#include "flowfabric/base.h"
#include "flowfabric/budget.h"
#include "flowfabric/calendar.h"
#include "flowfabric/engine.h"
#include "flowfabric/error.h"
#include "flowfabric/events.h"
#include "flowfabric/flow.h"
#include "flowfabric/flow_cancel.h"
#include "flowfabric/flow_read.h"
#include "flowfabric/flow_repair.h"
#include "flowfabric/handle.h"
#include "flowfabric/invocation.h"
#include "flowfabric/layer.h"
#include "flowfabric/lifecycle.h"
#include "flowfabric/lifecycle_compat.h"
#include "flowfabric/limit.h"
#include "flowfabric/message.h"
#include "flowfabric/metrics.h"
#include "flowfabric/operate.h"
#include "flowfabric/quota.h"
#include "flowfabric/read.h"
#include "flowfabric/run.h"
#include "flowfabric/run_stream.h"
#include "flowfabric/runtime.h"
#include "flowfabric/schedule.h"
#include "flowfabric/signal.h"
#include "flowfabric/stats.h"
#include "flowfabric/step.h"
#include "flowfabric/stream.h"
#include "flowfabric/submit.h"
#include "flowfabric/task.h"
#include "flowfabric/trace.h"
#include "flowfabric/transfer.h"
#include "flowfabric/why.h"
#include "flowfabric/words.h"
#include "flowfabric/worker.h"

#endif
