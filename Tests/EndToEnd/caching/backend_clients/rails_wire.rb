# frozen_string_literal: true

require "io/wait"

# Sees the commands where the client writes them to the socket, which is below all its retries, and can fail them there.
module Wire
  REDIS_RB_5 = Redis::VERSION.to_i >= 5
  ERRORS = if REDIS_RB_5
             { timeout: RedisClient::ReadTimeoutError, reset: RedisClient::ConnectionError }
           else
             { timeout: Redis::TimeoutError, reset: Errno::ECONNRESET }
           end

  # `tap` gets each command of this thread, and may return an error and whether the server is to run the command first.
  def self.through(tap)
    Thread.current[:wire_tap] = tap
    yield
  ensure
    Thread.current[:wire_tap] = nil
  end

  # How often this thread sends commands to a node that owes it no reply.
  def self.round_trips
    Thread.current[:wire_trips] = 0
    yield
    Thread.current[:wire_trips]
  ensure
    Thread.current[:wire_trips] = nil
  end

  # From now on, this thread's writes return only when a reply has arrived. Only redis-rb 4 runs the gem's code before it reads that.
  def self.keep_in_step = Thread.current[:wire_in_step] = !REDIS_RB_5

  def write(command) = intercept([command]) { in_step { super } }
  def write_multi(commands) = intercept(commands) { super }

  # redis-rb 4 calls this again for each element of an array.
  def read(*)
    left = unanswered - 1
    super
  ensure
    @unanswered = left
  end

  private

  def unanswered = @unanswered || 0

  def in_step
    return yield unless Thread.current[:wire_in_step]

    unread = @sock.nread
    yield.tap { sleep 0.0005 until @sock.nread > unread }
  end

  def intercept(commands)
    tap = Thread.current[:wire_tap] unless %w[cluster command readonly].include?(commands[0][0].to_s.downcase)
    Thread.current[:wire_trips] &&= Thread.current[:wire_trips] + 1 unless unanswered.positive?
    error, runs = tap&.call(commands[0])
    if runs || !error
      @unanswered = unanswered + commands.size
      sent = yield
      return sent unless error
    end
    # As after a real time-out, the server has had the time for a pipeline's earlier commands.
    read while unanswered.positive?
    raise ERRORS.fetch(error), "made to fail"
  end
end

require "redis/connection/ruby" unless Wire::REDIS_RB_5
(Wire::REDIS_RB_5 ? RedisClient::RubyConnection : Redis::Connection::Ruby).prepend(Wire)
