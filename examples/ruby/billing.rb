# frozen_string_literal: true

require_relative 'worker'

$stdout.sync = true

invoice = lambda do |job, order:, seconds: 0|
  number = job.step('number') do
    puts "numbering #{order}"
    sleep seconds
    "INV-#{order}"
  end
  { number:, approved_by: job.wait_for('approval', seconds: 7 * 86_400) }
end

work('billing', { 'invoice' => invoice, 'net' => ->(_job, gross:) { gross * 100 / 120 } })
