// Neither Debian nor conda-forge has OpenTelemetry for JavaScript. This is the part of its API and SDK that the hooks use.
import { AsyncLocalStorage } from "node:async_hooks";
import { randomBytes } from "node:crypto";

export const ended = [];
export const ROOT_CONTEXT = {};
export const SpanKind = { PRODUCER: 3, CONSUMER: 4 };
export const SpanStatusCode = { ERROR: 2 };

const active = new AsyncLocalStorage();
export const context = { active: () => active.getStore() ?? ROOT_CONTEXT };

export const propagation = {
  inject({ span }, headers) {
    if (span) headers.traceparent = `00-${span.traceId}-${span.spanId}-01`;
  },
  extract(base, { traceparent }) {
    const [, traceId, spanId] = traceparent?.split("-") ?? [];
    return spanId ? { span: { traceId, spanId } } : base;
  },
};

function startSpan(name, _options, { span: parent } = context.active()) {
  const ids = { traceId: parent?.traceId ?? randomBytes(16).toString("hex"), spanId: randomBytes(8).toString("hex") };
  const span = { name, parentSpanContext: parent, status: { code: 0 }, spanContext: () => ids, recordException() {} };
  return Object.assign(span, { setStatus: (status) => (span.status = status), end: () => ended.push(span) });
}

function startActiveSpan(name, ...rest) {
  const act = rest.pop();
  const span = startSpan(name, ...rest);
  return active.run(trace.setSpan(context.active(), span), act, span);
}

export const trace = { getTracer: () => ({ startSpan, startActiveSpan }), setSpan: (_, span) => ({ span: span.spanContext() }) };
