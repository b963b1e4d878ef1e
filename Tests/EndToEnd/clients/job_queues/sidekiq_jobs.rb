# Sidekiq jobs, and as a program their client. Sidekiq reads REDIS_URL itself.
require "sidekiq"
require "sidekiq/api"

Redis.silence_deprecations = true if Redis.respond_to?(:silence_deprecations=)
Sidekiq.options[:poll_interval_average] = 0.1

class Square
  include Sidekiq::Worker
  sidekiq_options retry: 0

  def perform(number)
    raise "a job that fails" if number.negative?

    Sidekiq.redis { |redis| redis.rpush("squares", number * number) }
  end
end

if $PROGRAM_NAME == __FILE__
  20.times { |number| Square.set(queue: %w[default urgent][number % 2]).perform_async(number) }
  Square.perform_in(0.2, 20)
  Square.perform_async(-1)
  puts(Sidekiq.redis { |redis| Array.new(21) { redis.blpop("squares", timeout: 60)[1].to_i }.sum })
  sleep 0.05 until Sidekiq::DeadSet.new.size == 1 && Sidekiq::ProcessSet.new.size == 1
  puts Sidekiq::Stats.new.enqueued
end
