# frozen_string_literal: true

# A producer and the workers of Sidekiq on one node. queues.py explains the variables.

def note(event, value = '')
  File.write('sidekiq.events', "#{Time.now.to_f} #{event} #{value.split.join(' ')}\n", mode: 'a')
end

def sleep_about(variable)
  sleep(Integer(ENV.fetch(variable)) * (0.5 + rand) / 1000)
end

# A job that records each of its runs.
class Order
  include Sidekiq::Worker

  def perform(id)
    note('ran', id)
    note('at', ENV.fetch('PORT'))
    sleep_about('JOB_MS') unless File.exist?('stop')
  end
end

def submit(queue, id)
  note('accepted', id) if Order.set(queue: queue).perform_async(id)
rescue StandardError => e
  note('error', e.inspect)
end

def produce
  ENV.fetch('QUEUES').split.cycle.with_index do |queue, number|
    break if File.exist?('stop')

    submit(queue, "#{ENV.fetch('NODE')}/#{queue}/#{number}")
    sleep_about('PAUSE_MS') if number >= Integer(ENV.fetch('BURST'))
  end
  note('stopped')
end

Redis.silence_deprecations = true if defined?(Redis.silence_deprecations)

Sidekiq.configure_server do |config|
  config.redis = { url: "redis://127.0.0.1:#{ENV.fetch('PORT')}" }
  config.logger.level = Logger::WARN
  config.error_handlers << proc { |error| note('error', error.inspect) }
  config.on(:startup) { Thread.new { produce } }
end
