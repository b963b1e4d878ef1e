# frozen_string_literal: true

module Coronet
  # Middleware for redis-client, which is underneath redis-rb 5. That client and its cluster client repeat a command after a
  # connection error without telling the caller. Inside `track` the errors are recorded, and a node that has timed out is not
  # waited for again. Other commands are not affected.
  module Attempts
    HIDDEN = ::Redis::VERSION.to_i >= 5

    # Fills `errors` with the last connection error of each address. An error of a request is kept over one of connecting.
    def self.track(errors)
      Thread.current[:coronet_attempts] = errors
      yield
    ensure
      Thread.current[:coronet_attempts] = nil
    end

    def self.watch(config)
      errors = Thread.current[:coronet_attempts]
      earlier = errors[[config.host, config.port]] if errors && !errors.empty?
      raise earlier if earlier && Failure.timeout?(earlier)

      yield
    rescue ::RedisClient::ConnectionError => e
      errors[[config.host, config.port]] = e if errors && !(earlier && e.is_a?(::RedisClient::CannotConnectError))
      raise
    end

    def connect(config) = Attempts.watch(config) { super }
    def call(_command, config) = Attempts.watch(config) { super }
    def call_pipelined(_commands, config) = Attempts.watch(config) { super }
  end
end

RedisClient.register(Coronet::Attempts) if Coronet::Attempts::HIDDEN
