# frozen_string_literal: true

module Coronet
  # With `reconnect_attempts`, and in a cluster, the client repeats a command after a connection error without telling the caller.
  # The first attempt may have got a lease, so inside `track` the errors are recorded. Other commands are not affected.
  module Attempts
    # Fills `errors` with the last connection error of each address. An error of a request is kept over one of connecting.
    #
    # redis-rb 5 repeats by default, which would double the time that a hung node costs. So unless the caller is `patient`, it does
    # not wait again for a node that has timed out.
    def self.track(errors, patient: false)
      Thread.current[:coronet_attempts] = [errors, patient]
      yield
    ensure
      Thread.current[:coronet_attempts] = nil
    end

    def self.watch(config)
      errors, patient = Thread.current[:coronet_attempts]
      earlier = errors[[config.host, config.port]] if errors && !errors.empty?
      raise earlier if earlier && !patient && Failure.timeout?(earlier)

      yield
    rescue ::RedisClient::ConnectionError => e
      errors[[config.host, config.port]] = e if errors && !(earlier && e.is_a?(::RedisClient::CannotConnectError))
      raise
    end

    # For redis-client, which is underneath redis-rb 5.
    module Middleware
      def connect(config) = Attempts.watch(config) { super }
      def call(_command, config) = Attempts.watch(config) { super }
      def call_pipelined(_commands, config) = Attempts.watch(config) { super }
    end

    # For the client of redis-rb 4, which makes each read and write in `io`.
    module Connection
      def io
        super
      rescue ::Redis::BaseConnectionError => e
        errors, = Thread.current[:coronet_attempts]
        errors[[host, port]] = e if errors
        raise
      end
    end

    ::Redis::VERSION.to_i >= 5 ? ::RedisClient.register(Middleware) : ::Redis::Client.prepend(Connection)
  end
end
