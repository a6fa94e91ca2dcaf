# frozen_string_literal: true

require 'json'
require 'ftqueue/v1/queues_services_pb'

Api = Ftqueue::V1

# Rule 1: it repeats a request at the next replica until one answers.
class Cluster
  OUTAGES = [GRPC::Unavailable, GRPC::DeadlineExceeded, GRPC::Cancelled, GRPC::Unknown].freeze

  def initialize
    endpoints = ENV.fetch('FTQUEUE_ENDPOINTS', '127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003').split(',')
    options = { 'grpc.max_reconnect_backoff_ms' => 1000 }
    @stubs = endpoints.map { Api::Queues::Stub.new(_1, :this_channel_is_insecure, channel_args: options) }
  end

  def call(method, **fields)
    request = Api.const_get("#{method.to_s.split('_').map(&:capitalize).join}Request").new(fields)
    (stub = @stubs.first).public_send(method, request, deadline: Time.now + 3 + (fields.dig(:wait, :seconds) || 0))
  rescue *OUTAGES
    @stubs = (@stubs - [stub]) + [stub]
    sleep 0.1
    retry
  end
end
