# frozen_string_literal: true

# A worker from generated stubs alone. README.md has its eight rules.

require_relative 'cluster'

LEASE = Integer(ENV.fetch('LEASE_SECONDS', 30))

# Another attempt would end in the same way.
class Reject < StandardError; end

# One attempt of a job. Its function runs from the top at each delivery, and passes what it has saved.
class Job
  def initialize(cluster, item)
    @cluster = cluster
    @item = item
    @saved = item.saved || Api::Saved.new
    @steps = @saved.checkpoint.empty? ? {} : JSON.parse(@saved.checkpoint)
  end

  # Rule 7: it saves the block's value, so that no later attempt runs the block again.
  def step(name, **more)
    return @steps[name] if @steps.key?(name)

    checkpoint = JSON.generate(@steps.merge(name => yield))
    save(checkpoint: checkpoint.b, finished_step: true, **more)
    (@steps = JSON.parse(checkpoint))[name]
  end

  # Rule 8: the job leaves its worker until it has the signal. Returns its value, or nil after the timeout.
  def wait_for(name, seconds:)
    has_timed_out = @saved.wait_for&.name == name && @saved.wait_for.state == :STATE_TIMED_OUT
    signal = @saved.signals.find { _1.name == name } unless has_timed_out
    unless signal || has_timed_out || @steps.key?("wait #{name}")
      save(wait_for: { name:, timeout: { seconds: } })
      throw :waits
    end
    step("wait #{name}", read_signal: signal&.number || 0) { value_of(signal.body) if signal }
  end

  def run(task, keep:)
    renewer = Thread.new { renew }
    catch(:waits) { succeed(task.call(self, **arguments), keep) }
  rescue GRPC::Aborted
    warn "job #{@item.id} has lost its lease"
  rescue StandardError, ScriptError => e
    # Rule 5: the cluster counts the attempt, and chooses the delay of the next.
    dead = [Reject, JSON::GeneratorError, GRPC::InvalidArgument].any? { e.is_a?(_1) }
    @cluster.call(:release, leases: [@item.lease], error: "#{e.class}: #{text_of(e.message)}"[0, 1000], dead:)
  ensure
    renewer&.kill
  end

  private

  def text_of(bytes) = bytes.dup.force_encoding('UTF-8').scrub

  # What is not JSON is text, as in the libraries.
  def value_of(bytes)
    JSON.parse(bytes) unless bytes.empty?
  rescue JSON::ParserError
    text_of(bytes)
  end

  def arguments
    fields = value_of(@item.body) || {}
    fields.is_a?(Hash) ? fields.transform_keys(&:to_sym) : raise(Reject, 'the body is not a JSON object')
  end

  def save(**fields)
    @cluster.call(:save, lease: @item.lease, version: @saved.version + 1, **fields)
    @saved.version += 1
  end

  # Rule 3: another thread keeps the lease. Once that is lost, the cluster refuses the job's next call.
  def renew
    sleep LEASE / 3.0 while @cluster.call(:renew, leases: [@item.lease]).lost.empty?
  end

  # Rule 4: one call acks the job, gives its value to its parent, and keeps it for other callers.
  def succeed(value, keep)
    result = { lease: @item.lease, json: JSON.generate(value:), keep: { seconds: keep } }
    @cluster.call(:commit, acks: [@item.lease], results: [result])
  end
end

# Runs the jobs of a queue one by one, until SIGTERM or SIGINT. `tasks` has a function for each name.
def work(queue, tasks, keep: 3600)
  cluster = Cluster.new
  is_stopping = false
  %w[TERM INT].each { |signal| trap(signal) { is_stopping = true } }
  until is_stopping
    # Rule 2: it takes only what it begins at once.
    received = cluster.call(:receive, queues: [queue], wait: { seconds: 2 }, lease_duration: { seconds: LEASE })
    received.items.each { |item| dispatch(cluster, item, tasks, keep) }
  end
end

def dispatch(cluster, item, tasks, keep)
  name = item.headers['task']
  return Job.new(cluster, item).run(tasks[name], keep:) if tasks.key?(name)

  # Rule 6: another release may have the task, so this costs no attempt.
  error = "this worker has no task '#{name}'"
  cluster.call(:release, leases: [item.lease], error:, misfit: :MISFIT_CODE)
end
