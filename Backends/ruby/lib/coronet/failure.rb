# frozen_string_literal: true

# Earlier versions of Rails do not depend on it.
require "connection_pool" if ActiveSupport.version >= Gem::Version.new("7.1")

module Coronet
  # What an error of a call to the cache says about the server.
  module Failure
    ALL = %w[Redis::BaseError RedisClient::Error ConnectionPool::Error ConnectionPool::TimeoutError]
          .filter_map { |name| Object.const_get(name) if Object.const_defined?(name) }.freeze
    BROKEN = [::Redis::ConnectionError, ::Redis::TimeoutError, ::Redis::ProtocolError].freeze
    # The replies of a proxy that has none from the node.
    PROXY_WITHOUT_REPLY = /the proxy gave up|may or may not have run/
    STALL_SECONDS = 0.1

    module_function

    def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

    def logger
      ActiveSupport::Cache::Store.logger || (::ActiveRecord::Base.logger if defined?(::ActiveRecord::Base)) || ::Logger.new($stderr)
    end

    # A time-out of connecting has no class of its own.
    def timeout?(error) = error.class.name.to_s.end_with?("TimeoutError") || error.message.b.match?(/timed out|timeout/i)

    # The node has answered with an error, and would do so again.
    def rejected?(error) = error.is_a?(::Redis::CommandError) && !error.message.b.match?(PROXY_WITHOUT_REPLY)

    # The node may have run the command, or may still run it.
    def reply_lost?(error)
      case error
      when ::Redis::CommandError then !rejected?(error)
      when ::Redis::BaseError then BROKEN.any? { |type| error.is_a?(type) }
      else defined?(::RedisClient) && error.is_a?(::RedisClient::ConnectionError) && !error.is_a?(::RedisClient::CannotConnectError)
      end
    end

    # The call, which began at `began`, has waited in vain. A refused connection has not.
    def stall?(error, began) = !rejected?(error) && (timeout?(error) || now - began >= STALL_SECONDS)
  end
end
