# frozen_string_literal: true

require "logger"
require "active_support"
require "active_support/cache"
require "active_support/cache/redis_cache_store"
require "coronet/fragments"
require "coronet/lease"

module ActiveSupport
  module Cache
    # Rails's Redis store with leases and tags. Both store entries alike, so they can share a cache.
    class CoronetStore < RedisCacheStore
      INVALIDATION_ATTEMPTS = 3
      TAGS_MAX = 128
      TAG_BYTES_MAX = 1024
      # From Rails 7 on, the local cache keeps payloads, and the coder compresses.
      KEEPS_ENTRIES = ActiveSupport::VERSION::MAJOR < 7

      # Runs its block when the outermost transaction commits. Active Record takes it for a record.
      class AfterCommit
        def initialize(&block) = @block = block
        def committed!(**) = @block.call
        def before_committed!(*) = nil
        def rolledback!(**) = nil
        def trigger_transactional_callbacks? = true
      end
      private_constant :AfterCommit, :KEEPS_ENTRIES

      # A loader has `lease` seconds to store its value, and others wait `wait` seconds for it. The other options are the Redis store's.
      def initialize(lease: 30, wait: 10, **options)
        raise ArgumentError, "lease must be above 0 and at most 3600 seconds" unless lease.positive? && lease <= 3600
        raise ArgumentError, "wait must not be negative" if wait.negative?

        @lease_millis = millis(lease).to_s.b.freeze
        @sender = method(:send_command).to_proc
        @wait = wait.to_f
        super(**options)
      end

      # Of all callers that miss the key, one runs the block. It also runs when the cache is down.
      def fetch(name, options = nil, &block)
        return super if block.nil? || options&.[](:force)

        options = merged_options(options)
        lease = lease_for(name, options)
        entry = read_or_lease(lease, name, options, :fetch)
        return generate(lease, name, options, &block) unless entry

        observed?("cache_fetch_hit.active_support") ? get_entry_value(entry, name, options) : entry.value
      ensure
        lease&.release(uncached: lease.waited?)
      end

      # For code that reads and writes in separate calls. Yields the options with which `read` and `write` act as the halves of `fetch`.
      def with_lease(name, options)
        lease = lease_for(name, merged_options(options))
        yield (options || {}).merge(coronet_lease: lease)
      ensure
        lease&.release(uncached: lease.waited?)
      end

      def read(name, options = nil)
        lease = options&.[](:coronet_lease)
        lease ? read_or_lease(lease, name, merged_options(options), nil)&.value : super
      end

      # Holds only the lease of the key that it is loading. It waits for the keys that others load after it has loaded the rest.
      def fetch_multi(*names, &block)
        raise ArgumentError, "Missing block: `Cache#fetch_multi` requires a block." unless block

        options = merged_options(names.extract_options!)
        return names.to_h { |name| [name, fetch(name, options) { block.call(name) }] } if options[:force]

        leases = names.to_h { |name| [name, lease_for(name, options)] }
        instrument(:read_multi, names, options) do |event|
          values = read_leased(leases, options)
          event.merge!(super_operation: :fetch_multi, hits: values.keys)
          values.merge(load_missing(leases.except(*values.keys), options, &block)).slice(*names)
        end
      ensure
        leases&.each_value { |lease| lease.release(uncached: lease.waited?) }
      end

      # Removes the entries that have one of the tags, or with `soft` marks them stale. Inside a transaction of `database` (by default
      # ActiveRecord::Base) that happens when it commits. Raises if some shard may still serve the entries. After a commit
      # that is logged instead, since Active Record would skip the transaction's later callbacks.
      def invalidate_tags(*tags, soft: false, database: nil, **options)
        raise ArgumentError, "pass the tags as arguments, not as tags:" if options.key?(:tags)

        names = tag_names(tags, merged_options(options))
        return if names.empty?

        connection = open_transaction(database)
        action = -> { instrument(:invalidate_tags, names) { invalidate(names, soft) } }
        connection ? connection.add_transaction_record(AfterCommit.new { report_failure(names, &action) }) : action.call
        nil
      end

      def read_multi(*names)
        return super unless cluster?

        options = merged_options(names.extract_options!)
        instrument(:read_multi, names, options) do |event|
          read_multi_entries(names, **options).tap { |values| event[:hits] = values.keys }
        end
      end

      private

      def lease_for(name, options) = Coronet::Lease.new(normalize_key(name, options), @lease_millis, &@sender)

      def send_command(words)
        failsafe(words.first) { redis.with { |client| (client.respond_to?(:node_for) ? client.node_for(words[1]) : client).call(*words) } }
      end

      def usable?(entry, name, options) = entry && !(entry.version && entry.mismatched?(normalize_version(name, options)))

      # Nil if this caller is to load the value.
      def read_or_lease(lease, name, options, operation)
        return find_entry(lease, name, options) unless observed?("cache_read.active_support")

        instrument(:read, KEEPS_ENTRIES ? name : lease.key, options) do |event|
          found = find_entry(lease, name, options)
          event[:super_operation] = operation if operation
          event[:hit] = !found.nil?
          found
        end
      end

      def find_entry(lease, name, options)
        return await_entry(lease, name, options) unless (local = local_cache)

        found = local_entry(local, lease.key, name, options) || await_entry(lease, name, options)
        keep_locally(local, lease, found)
        found
      end

      def local_entry(local, key, name, options)
        entry = read_entry(key, **options) if local&.read_entry(key)
        entry if usable?(entry, name, options) && !entry.expired?
      end

      def keep_locally(local, lease, entry)
        local&.write_entry(lease.key, KEEPS_ENTRIES ? entry.dup : lease.payload) if entry && lease.state == "hit"
      end

      # The entry in the last reply, if this caller is to use it.
      def leased_entry(lease, name, options)
        lease.hold
        return if lease.token || lease.payload.nil?

        entry = deserialize_entry(lease.payload, raw: options[:raw])
        return unless usable?(entry, name, options)

        entry if !entry.expired? || (lease.state == "stale" && Time.now.to_f - entry.expires_at <= options[:race_condition_ttl].to_f)
      end

      # Nil if this caller is to load the value.
      def await_entry(lease, name, options)
        entry = ask_entry(lease, name, options)
        entry = ask_entry(lease, name, options) while entry.nil? && lease.foreign? && lease.pause(@wait)
        entry
      end

      def ask_entry(lease, name, options)
        lease.ask
        leased_entry(lease, name, options) || replace_unusable(lease, name, options)
      end

      # The version and the expiry are inside the entry, so the server's hit can be a miss. Returns an entry that has come meanwhile.
      def replace_unusable(lease, name, options)
        return unless lease.state == "hit"

        seen = lease.payload
        lease.ask(refresh: true)
        if lease.token && lease.payload && lease.payload != seen
          entry = deserialize_entry(lease.payload, raw: options[:raw])
          return entry.tap { lease.release } if usable?(entry, name, options) && !entry.expired?
        end
        leased_entry(lease, name, options)
      end

      # The values that are there. Only `LEASE.GET` tells which are stale, so all leases that it grants but the first are given back.
      def read_leased(leases, options)
        local = local_cache
        entries = leases.to_h { |name, lease| [name, local_entry(local, lease.key, name, options)] }.compact
        remote = leases.except(*entries.keys)
        remote.values.zip(send_all(remote.values.map(&:request))) { |lease, reply| lease.receive(reply) }
        later = remote.select { |_, lease| lease.token }.drop(1).to_h
        send_all(later.values.map(&:surrender))
        remote.except(*later.keys).each do |name, lease|
          entries[name] = leased_entry(lease, name, options)
          keep_locally(local, lease, entries[name])
        end
        entries.compact.transform_values(&:value)
      end

      def load_missing(leases, options)
        values = {}
        settle = ->(name, lease, entry) { values[name] = entry ? entry.value : generate(lease, name, options) { yield name } }
        leases.partition { |_, lease| lease.token }.flatten(1).each do |name, lease|
          entry = ask_entry(lease, name, options) if lease.foreign?
          settle.call(name, lease, entry) if entry || !lease.foreign?
        end
        leases.except(*values.keys).each { |name, lease| settle.call(name, lease, await_entry(lease, name, options)) }
        values
      end

      def send_all(commands)
        return commands.map { |words| send_command(words) } if commands.size < 2 || cluster? || distributed?

        failsafe(:fetch_multi, returning: []) do
          redis.with { |client| client.pipelined { |pipeline| commands.each { |words| pipeline.call(*words) } } }
        end
      end

      def generate(lease, name, options)
        options = options.dup
        value = instrument(:generate, KEEPS_ENTRIES ? name : lease.key, options) do
          Cache.const_defined?(:WriteOptions) ? yield(name, WriteOptions.new(options)) : yield(name)
        end
        if value.nil? && options[:skip_nil]
          lease.release(uncached: true)
        else
          write(name, value, options.merge(coronet_lease: lease))
          lease.release(uncached: lease.waited?)
        end
        value
      end

      def write_entry(key, entry, coronet_lease: nil, tags: nil, **options)
        names = tag_names(tags, options)
        return super(key, entry, **options) if coronet_lease.nil? && names.empty?
        raise ArgumentError, "an entry can have #{TAGS_MAX} tags at most" if names.size > TAGS_MAX

        local_cache&.delete_entry(key)
        payload = KEEPS_ENTRIES ? serialize_entry(entry, raw: options[:raw]) : serialize_entry(entry, **options)
        ttl = options[:expires_in] || (entry.expires_at && (entry.expires_at - Time.now.to_f))
        stale = options[:raw] ? 0 : options[:race_condition_ttl].to_f
        arguments = ttl ? ["PX", [millis(ttl.to_f + stale), 1].max] : []
        arguments.push("SOFT", [millis(ttl), 1].max) if ttl && stale.positive? && coronet_lease
        arguments.push("TAGS", *names) unless names.empty?
        return coronet_lease.store(payload, arguments) if coronet_lease
        raise ArgumentError, "unless_exist cannot be combined with tags" if options[:unless_exist]

        send_command(["TAG.SET", key, payload, *arguments]) == "OK"
      end

      # MGET, MSET and DEL cannot span the slots of a cluster, and MSET takes no tags.
      def read_multi_entries(names, **options)
        return super unless cluster?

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

      def tag_names(tags, options)
        (tags.nil? ? [] : flat_tags(tags)).map do |tag|
          name = namespace_key(tag, options).to_s
          tag.empty? || name.bytesize > TAG_BYTES_MAX ? raise(ArgumentError, "a tag must have 1 to #{TAG_BYTES_MAX} bytes") : name
        end
      end

      # A relation has a `cache_key` too, but stands for its records.
      def flat_tags(tags)
        return [tags.to_s] if [String, Symbol, Integer].any? { |type| tags.is_a?(type) }
        return [tags.cache_key.to_s] if tags.respond_to?(:cache_key) && !tags.respond_to?(:to_ary)
        return tags.flat_map { |tag| flat_tags(tag) }.to_a if tags.is_a?(Enumerable) && !tags.is_a?(Hash)

        raise ArgumentError, "a tag must be a string, a symbol, an integer or a record, not #{tags.class}"
      end

      def report_failure(names)
        yield
      rescue StandardError => e
        message = "CoronetStore: the transaction has committed, but the tags #{names} were not invalidated: #{e.class}: #{e.message}"
        (logger || ::ActiveRecord::Base.logger || ::Logger.new($stderr)).error(message)
        @error_handler&.call(method: :invalidate_tags, exception: e, returning: nil)
      end

      def open_transaction(database)
        database ||= ::ActiveRecord::Base if defined?(::ActiveRecord::Base)
        return unless database&.connected?

        connection = database.connection_pool.active_connection?
        connection if connection&.current_transaction&.joinable?
      end

      def invalidate(names, soft)
        # A last word SOFT is the option, unless it is the only word.
        ambiguous, plain = names.partition { |name| !soft && name.casecmp?("SOFT") }
        [plain, *ambiguous.map { |name| [name] }].reject(&:empty?).each do |group|
          redis.with do |client|
            (distributed? ? client.nodes : [client]).each { |node| insist(node, ["TAG.INVALIDATE", *group, *("SOFT" if soft)]) }
          end
        end
      ensure
        local_cache&.clear
      end

      def insist(client, words, attempt = 1)
        client.call(*words)
      rescue ::Redis::BaseError => e
        raise if attempt == INVALIDATION_ATTEMPTS || (e.is_a?(::Redis::CommandError) && !e.message.start_with?("PARTIAL"))

        sleep(0.1 * attempt)
        insist(client, words, attempt + 1)
      end

      # Building an event that nobody hears would cost more than the lease.
      def observed?(event) = logger&.debug? || Notifications.notifier.listening?(event)

      def cluster? = client_kind == :cluster
      def distributed? = client_kind == :distributed

      def client_kind
        @client_kind ||= failsafe(:connect) do
          redis.with do |client|
            next :distributed if client.respond_to?(:node_for)

            [client, client._client].any? { |each| each.class.name.include?("Cluster") } ? :cluster : :single
          end
        end
      end

      def millis(seconds) = (seconds.to_f * 1000).ceil
    end
  end
end
