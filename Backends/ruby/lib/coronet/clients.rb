# frozen_string_literal: true

require "delegate"

module Coronet
  # Finds redis-rb's own client inside what the application has given as `redis:`. Leases and tags are commands that no wrapper knows,
  # so they go to that client, under the names that the wrappers would have given their keys.
  module Clients
    # Rails calls `with` on its client up to 7.0, and then `then`. A Redis::Namespace passes only `with` on, without its prefix.
    ENTRANCE = ActiveSupport.version >= Gem::Version.new("7.1.a") ? :then : :with
    KEY_METHODS = %i[get set mget mapped_mset del].freeze
    NO_NAMESPACES = [].freeze
    CLASS_OF = Kernel.instance_method(:class)
    private_constant :KEY_METHODS, :NO_NAMESPACES, :CLASS_OF

    class << self
      # Yields the client, and the Redis::Namespace objects around it from the outermost one on. Raises for any other wrapper that
      # may rewrite keys.
      def unwrap(client, namespaces = NO_NAMESPACES, &block)
        type = CLASS_OF.bind_call(client)
        if redis?(type) then yield client, namespaces
        elsif pool?(type) then client.with { |inner| unwrap(inner, namespaces, &block) }
        elsif namespace?(type) then unwrap(client.redis, [*namespaces, client], &block)
        elsif plain_delegator?(client, type) then unwrap(client.__getobj__, namespaces, &block)
        else
          refuse(type)
        end
      end

      # Raises for a subclass of redis-rb's client, or an extended one, that has its own methods for keys.
      def check(client)
        own = ::Redis.ancestors | ::Redis::Distributed.ancestors
        refuse(client.class) unless KEY_METHODS.all? { |name| own.include?(client.method(name).owner) }
      end

      # Checks as much of the option `redis:` as can be seen without running a Proc or a pool's block.
      def check_option(redis)
        type = CLASS_OF.bind_call(redis)
        return if type <= Proc || pool?(type)
        return check(redis) if redis?(type)
        return check_option(redis.redis) if namespace?(type)

        plain_delegator?(redis, type) ? check_option(redis.__getobj__) : refuse(type)
      end

      private

      def redis?(type) = type <= ::Redis || type <= ::Redis::Distributed

      def pool?(type) = defined?(::ConnectionPool) && (type <= ::ConnectionPool || type <= ::ConnectionPool::Wrapper)

      def namespace?(type) = defined?(::Redis::Namespace) && type <= ::Redis::Namespace

      def plain_delegator?(client, type)
        type <= SimpleDelegator && client.singleton_class.then do |own|
          own.instance_method(:method_missing).owner == Delegator && KEY_METHODS.none? { |name| own.method_defined?(name) }
        end
      end

      def refuse(type)
        raise ArgumentError, "CoronetStore cannot tell under which keys this #{type} stores values. As redis:, give a client of " \
                             "redis-rb, a Redis::Namespace or a ConnectionPool of them. To prefix keys, use namespace:."
      end
    end
  end
end
