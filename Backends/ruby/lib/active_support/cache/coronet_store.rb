# frozen_string_literal: true

require "logger"
require "active_support"
require "active_support/cache"
require "redis"
require "redis/distributed"
require "coronet/attempts"
require "coronet/cluster"
require "coronet/failure"
require "coronet/fetching"
require "coronet/fragments"
require "coronet/lease"
require "coronet/link"
require "coronet/recovery"
require "coronet/tagging"

module ActiveSupport
  module Cache
    # Rails's Redis store with leases and tags. Both store entries alike, so they can share a cache.
    #
    # After Rails 8.1, the store on redis-rb is called DeprecatedRedisCacheStore. RedisCacheStore then has another client, and its
    # `new` returns that class in place of a subclass when it is given `redis:`.
    class CoronetStore < (const_defined?(:DeprecatedRedisCacheStore) ? DeprecatedRedisCacheStore : RedisCacheStore)
      include Coronet::Fetching
      include Coronet::Tagging

      def self.build_redis(cluster: nil, **options) # :nodoc:
        return super(**options) if cluster.nil? || options[:redis]

        Coronet::Cluster.client(cluster, **self::DEFAULT_REDIS_OPTIONS, **options.except(:url))
      end

      # A loader has `lease` seconds to store its value, and others wait `wait` seconds for it. `cluster` is a list of URLs, in place
      # of `url`. The other options are the Redis store's.
      def initialize(lease: 30, wait: 10, **options)
        raise ArgumentError, "lease must be above 0 and at most 3600 seconds" unless lease.positive? && lease <= 3600
        raise ArgumentError, "wait must not be negative" if wait.negative?

        Coronet::Cluster.prepare if options[:cluster]
        @lease_millis = millis(lease).to_s.b.freeze
        @wait = wait.to_f
        @link = Coronet::Link.new(-> { redis }, lease.to_f) { |command, error| report(command, error) }
        super(**options)
        # Rails 6.1 makes the pool at its first use, and threads that come meanwhile replace it with clients of their own.
        redis if options[:pool_size] || options[:pool_timeout]
      end

      # Rails 6.1 and 7.0 ask this before they send MGET.
      def mget_capable? = !cluster? && super # :nodoc:

      private

      def normalize_key(name, options)
        key = super
        key&.end_with?(*Coronet::Lease::SUFFIXES) ? key + Coronet::Lease::ESCAPE_SUFFIX : key
      end

      def write_entry(key, entry, coronet_lease: nil, tags: nil, **options)
        names = tag_names(tags, options)
        return super(key, entry, **options) if coronet_lease.nil? && names.empty?
        raise ArgumentError, "an entry can have #{TAGS_MAX} tags at most" if names.size > TAGS_MAX

        local_cache&.delete_entry(key)
        payload = payload_for(entry, options)
        ttl = options[:expires_in] || (entry.expires_at && (entry.expires_at - Time.now.to_f))
        stale = options[:raw] ? 0 : options[:race_condition_ttl].to_f
        arguments = ttl ? ["PX", [millis(ttl.to_f + stale), 1].max] : []
        arguments.push("SOFT", [millis(ttl), 1].max) if ttl && stale.positive? && coronet_lease
        arguments.push("TAGS", *names) unless names.empty?
        return coronet_lease.store(payload, arguments) if coronet_lease
        raise ArgumentError, "unless_exist cannot be combined with tags" if options[:unless_exist]

        failsafe(:write_entry, returning: false) do
          @link.with_client { |client| @link.node_for(client, key).call("tag.set", key, payload, *arguments) == "OK" }
        end
      end

      # MGET, MSET and DEL cannot span the slots of a cluster, and MSET takes no tags.
      def read_multi_entries(names, **options)
        return super unless cluster?

        options = merged_options(options)
        entries = names.to_h { |name| [name, read_entry(normalize_key(name, options), **options)] }
        entries.select { |name, entry| usable?(entry, name, options) && !entry.expired? }.transform_values(&:value)
      end

      def write_multi_entries(entries, **options)
        return super unless cluster? || options[:tags]

        entries.each { |key, entry| write_entry(key, entry, **options) }
      end

      def delete_multi_entries(keys, **options)
        cluster? ? keys.count { |key| [true, 1].include?(delete_entry(key, **options)) } : super
      end

      def cluster? = failsafe(:connect) { @link.kind } == :cluster

      # Rails 6.1 guards against a handler that raises.
      def report(command, error)
        details = { method: command.upcase, exception: error, returning: nil }
        respond_to?(:handle_exception, true) ? handle_exception(**details) : @error_handler&.call(**details)
      end

      def millis(seconds) = (seconds.to_f * 1000).ceil
    end
  end
end
