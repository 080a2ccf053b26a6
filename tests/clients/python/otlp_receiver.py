"""Receives OTLP over HTTP with OpenTelemetry's own messages, and prints each metric and span once."""

import gzip
from http.server import BaseHTTPRequestHandler, HTTPServer

from opentelemetry.proto.collector.metrics.v1.metrics_service_pb2 import (
    ExportMetricsServiceRequest,
    ExportMetricsServiceResponse,
)
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

seen = set()


def say(line):
    if line not in seen:
        seen.add(line)
        print(line, flush=True)


def attribute(resource, key):
    return next((pair.value.string_value for pair in resource.attributes if pair.key == key), None)


def metrics(body):
    for of in ExportMetricsServiceRequest.FromString(body).resource_metrics:
        service = attribute(of.resource, "service.name")
        say(f"metrics of {attribute(of.resource, 'client_id') or service}")
        instance = attribute(of.resource, "service.instance.id")
        if instance and instance == attribute(of.resource, "client_instance_id"):
            say(f"instance of {attribute(of.resource, 'client_id')}")
        for metric in (metric for scope in of.scope_metrics for metric in scope.metrics):
            kind = metric.WhichOneof("data")
            for point in getattr(metric, kind).data_points:
                if kind == "histogram":
                    assert sum(point.bucket_counts) == point.count
                    assert len(point.bucket_counts) == len(point.explicit_bounds) + 1
                if (point.count if kind == "histogram" else point.as_double) > 0:
                    say(f"metric {service} {kind} {metric.name}")


def traces(body):
    for of in ExportTraceServiceRequest.FromString(body).resource_spans:
        spans = [span for scope in of.scope_spans for span in scope.spans]
        by_id = {(span.trace_id, span.span_id): span for span in spans}
        for span in (span for span in spans if span.parent_span_id):
            parent = by_id[span.trace_id, span.parent_span_id]
            assert parent.start_time_unix_nano <= span.start_time_unix_nano
            assert span.start_time_unix_nano <= span.end_time_unix_nano <= parent.end_time_unix_nano
            say(f"span {parent.name}: {span.name}")


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        say(f"header {self.headers['X-Team']} {self.headers['Content-Type']}")
        if self.headers["Content-Encoding"] == "gzip":
            body = gzip.decompress(body)
            say(f"gzip {self.path}")
        behaviour, _, signal = self.path.rpartition("/v1/")
        {"metrics": metrics, "traces": traces}[signal](body)
        self.send_response(302 if behaviour == "/redirect" else 200)
        self.end_headers()
        if behaviour == "/partial":
            rejected = {"rejected_data_points": 3, "error_message": "too old"}
            self.wfile.write(ExportMetricsServiceResponse(partial_success=rejected).SerializeToString())

    def log_message(self, *_):
        pass


server = HTTPServer(("127.0.0.1", 0), Receiver)
say(f"port {server.server_port}")
server.serve_forever()
