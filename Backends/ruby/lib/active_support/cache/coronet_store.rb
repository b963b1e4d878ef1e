# frozen_string_literal: true

require "logger"
require "active_support"
require "active_support/cache"
require "redis"
require "redis/distributed"
require "coronet/attempts"
require "coronet/clients"
require "coronet/cluster"
require "coronet/failure"
require "coronet/fetching"
require "coronet/fragments"
require "coronet/invalidations"
require "coronet/lease"
require "coronet/link"
require "coronet/load"
require "coronet/own_clients"
require "coronet/pipeline"
require "coronet/plain_redis"
require "coronet/recovery"
require "coronet/renewer"
require "coronet/tagging"
require "coronet/waiting"
require "coronet/writing"

module ActiveSupport
  module Cache
    # Rails's Redis store with leases and tags. Both store entries alike, so they can share a cache.
    #
    # After Rails 8.1, the store on redis-rb is called DeprecatedRedisCacheStore. RedisCacheStore then has another client, and its
    # `new` returns that class in place of a subclass when it is given `redis:`.
    class CoronetStore < (const_defined?(:DeprecatedRedisCacheStore) ? DeprecatedRedisCacheStore : RedisCacheStore)
      include Coronet::Fetching
      include Coronet::Tagging
      include Coronet::Writing

      STOCK = superclass
      # The names under which Rails reports the failures of these commands to `error_handler`.
      STEPS = { "lease.get" => :read_entry, "get" => :read_entry, "lease.set" => :write_entry, "del" => :delete_entry }.freeze
      private_constant :STOCK, :STEPS

      def self.build_redis(cluster: nil, **options) # :nodoc:
        return super(**options) if cluster.nil? || options[:redis]

        Coronet::Cluster.client(cluster, **self::DEFAULT_REDIS_OPTIONS, **options.except(:url))
      end

      # Others wait `wait` seconds for a loader, which has `lease` seconds on a server that does not renew leases. `cluster` is a list
      # of URLs, in place of `url`. The other options are the Redis store's.
      def initialize(lease: 30, wait: 10, **options)
        raise ArgumentError, "lease must be above 0 and at most 3600 seconds" unless lease.positive? && lease <= 3600
        raise ArgumentError, "wait must not be negative" if wait.negative?

        Coronet::Cluster.prepare if options[:cluster]
        Coronet::Clients.check_option(options[:redis]) if options[:redis]
        clients = { foreign: options[:redis], patient: options.key?(:reconnect_attempts) && !options[:cluster] }
        @link = Coronet::Link.new(-> { redis }, lease.to_f, wait.to_f, **clients) { |command, error| report(command, error) }
        super(**options)
        # Twins must find the same local cache.
        local_cache_key
        # Rails 6.1 makes the pool at its first use, and threads that come meanwhile replace it with clients of their own.
        redis if options[:pool_size] || options[:pool_timeout]
      end

      # MGET and DEL cannot span the slots of a cluster.
      def read_multi(*names) = cluster? ? stock(:read_multi).bind_call(splitting_twin, *names) : super

      # SCAN does not find a key that is being loaded, so all leases end first. Rails's `clear` comes here if there is a namespace.
      def delete_matched(matcher, options = nil)
        void_leases if matcher.is_a?(String)
        cluster? ? stock(:delete_matched).bind_call(splitting_twin, matcher, options) : super
      end

      protected

      def adopt(stand_in, load)
        @redis = @stand_in = stand_in
        @load = load
        # A subclass may have its own `redis`.
        define_singleton_method(:redis) { stand_in } unless stand_in.equal?(redis)
        self
      end

      private

      # A copy of the store whose client is the stand-in, for one call of Rails's code. The application's code that Rails runs meanwhile,
      # and other threads, see only the store itself. So the call needs no state in its options or on its thread.
      def twin(stand_in, load = nil) = clone.adopt(stand_in, load)
      def splitting_twin = twin(Coronet::StandIn.new(@link))

      # A method of Rails's store, to run on a twin. What a subclass adds to it has run already.
      def stock(name) = STOCK.instance_method(name)

      def normalize_key(name, options)
        key = super
        key += Coronet::Lease::ESCAPE_SUFFIX if key&.end_with?(*Coronet::Lease::SUFFIXES)
        note_key(key, options) if @load
        key
      end

      def delete_multi_entries(keys, **options)
        cluster? ? stock(:delete_multi_entries).bind_call(splitting_twin, keys, **options) : super
      end

      # The keys are to be deleted even if this fails, as it does for a user who may not send the command.
      def void_leases
        @link.broadcast("lease.void")
      rescue *Coronet::Failure::ALL => e
        report("lease.void", e)
      end

      def cluster? = failsafe(:connect) { @link.kind } == :cluster

      # Rails 6.1 guards against a handler that raises.
      def report(command, error)
        details = { method: STEPS.fetch(command) { command.upcase }, exception: error, returning: nil }
        respond_to?(:handle_exception, true) ? handle_exception(**details) : @error_handler&.call(**details)
      end
    end
  end
end
