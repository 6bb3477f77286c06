# frozen_string_literal: true

# Sidekiq runs each job once, also one that is scheduled or fails at first. The variable PORT names the server.

# This fails unless the installed version is the one in docs/reference/libraries.md.
gem 'sidekiq', '6.4.1'

JOBS = 300
RUNS = Thread::Queue.new

# A job that reports each of its runs.
class Order
  include Sidekiq::Worker

  def perform(id)
    RUNS << id
  end
end

# A job that succeeds at its second attempt.
class Flaky
  include Sidekiq::Worker

  def perform
    first = Sidekiq.redis { |redis| redis.setnx('attempted', 1) }
    raise 'the first attempt fails' if first

    RUNS << 'retried'
  end
end

def expect(actual, expected)
  return if actual == expected

  warn "expected #{expected.inspect}, got #{actual.inspect}"
  exit! 1
end

def submit
  shares = (0...JOBS).map(&:to_s).each_slice(JOBS / 3)
  shares.map { |ids| Thread.new { ids.each { |id| Order.perform_async(id) } } }.each(&:join)
  Order.perform_in(1, 'scheduled')
  Flaky.perform_async
  sleep 0.05 until Sidekiq::RetrySet.new.size == 1
  Sidekiq::RetrySet.new.retry_all
end

def check
  submit
  expected = [*(0...JOBS).map(&:to_s), 'retried', 'scheduled']
  expect(expected.map { RUNS.pop }.sort, expected.sort)
  expect([Sidekiq::Queue, Sidekiq::RetrySet, Sidekiq::ScheduledSet].map { |kind| kind.new.size }, [0, 0, 0])
  Process.kill('TERM', Process.pid)
end

require 'sidekiq/api'
Redis.silence_deprecations = true if defined?(Redis.silence_deprecations)
Thread.abort_on_exception = true

Sidekiq.configure_server do |config|
  config.redis = { url: "redis://127.0.0.1:#{ENV.fetch('PORT')}/13" }
  config.options[:poll_interval_average] = 0.2
  config.redis(&:flushdb)
  config.on(:startup) { Thread.new { check } }
  config.on(:shutdown) { expect(RUNS.size, 0) }
end
