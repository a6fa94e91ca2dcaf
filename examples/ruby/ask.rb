# frozen_string_literal: true

# Sends a job to the queue billing, waits for its end, and prints its result: ask.rb TASK ARGUMENTS

require 'securerandom'
require_relative 'cluster'

task, arguments = ARGV
cluster = Cluster.new
# With a one-time name, a repeat after a failover adds no second job.
job = { text: arguments, headers: { 'task' => task } }
id = cluster.call(:push, queue: 'billing', items: [job], one_time_name: SecureRandom.uuid).ids.first
loop do
  found = cluster.call(:get_job, queue: 'billing', id:, wait: { seconds: 5 })
  break puts JSON.generate(JSON.parse(found.result.json)['value']) if found.state == :STATE_DONE

  abort "job #{id} is #{found.state}: #{found.error}" if %i[STATE_DEAD STATE_GONE].include?(found.state)
  # A wait can end early.
  sleep 0.1
end
