# frozen_string_literal: true

module Coronet
  # The part of CoronetStore that reads under a lease and runs loaders.
  #
  # Each method ends its leases twice, in its body and in its `ensure`, because an interrupt such as Timeout can cut either short.
  module Fetching
    # From Rails 7 on, the local cache keeps payloads, the coder compresses, and events name the whole key.
    KEEPS_ENTRIES = ActiveSupport::VERSION::MAJOR < 7
    # From Rails 7.1 on, an entry that cannot be deserialized is a miss.
    UNREADABLE = (ActiveSupport::Cache::DeserializationError if ActiveSupport::Cache.const_defined?(:DeserializationError))
    private_constant :KEEPS_ENTRIES, :UNREADABLE

    # Of all callers that miss the key, one runs the block. It also runs when the cache is down.
    def fetch(name, options = nil, &block)
      return super if block.nil?

      if options&.[](:force)
        return super(name, options) do |*arguments|
          stale_reads = Lease.stale_reads
          value = yield(*arguments)
          next value if stale_reads == Lease.stale_reads

          # The value is built from a stale one and must not be stored, but the caller wants the old entry gone.
          delete(name, options)
          return value
        end
      end

      options = merged_options(options)
      lease = lease_for(name, options)
      entry = read_or_lease(lease, name, options, :fetch)
      return generate(lease, name, options, &block) unless entry

      observed?("cache_fetch_hit.active_support") ? get_entry_value(entry, name, options) : entry.value
    ensure
      lease&.release
    end

    # For code that reads and writes in separate calls. Yields the options with which `read` and `write` act as the halves of `fetch`.
    def with_lease(name, options)
      lease = lease_for(name, merged_options(options))
      lease.begin_load
      yield((options || {}).merge(coronet_lease: lease)).tap { lease.release }
    ensure
      lease&.release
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
      send(respond_to?(:instrument_multi, true) ? :instrument_multi : :instrument, :read_multi, names, options) do |event|
        values = read_leased(leases, options)
        event.merge!(super_operation: :fetch_multi, hits: values.keys)
        values.merge(load_missing(leases.except(*values.keys), options, &block)).slice(*names)
      end
    ensure
      leases&.each_value(&:release)
    end

    private

    def lease_for(name, options) = Lease.new(normalize_key(name, options), @lease_millis, @link)

    def usable?(entry, name, options)
      return false if !entry || (entry.version && entry.mismatched?(normalize_version(name, options)))

      entry.value if UNREADABLE
      true
    rescue *UNREADABLE
      false
    end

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

    # A plain `read` also puts stale values into the local cache. So a load takes only those that the server has called fresh.
    def local_entry(local, key, name, options)
      return unless (kept = local&.read_entry(key)) && (Lease.held.empty? || kept.equal?(local.read_entry([:fresh, key])))

      entry = read_entry(key, **options)
      entry if usable?(entry, name, options) && !entry.expired?
    end

    def keep_locally(local, lease, entry)
      return unless local && entry && lease.state == "hit"

      kept = KEEPS_ENTRIES ? entry.dup : lease.payload
      local.write_entry(lease.key, kept)
      local.write_entry([:fresh, lease.key], kept) unless Lease.held.empty?
    end

    # The entry in the last reply, if this caller is to use it.
    def leased_entry(lease, name, options)
      if lease.token
        lease.hold
        return
      end
      entry = lease.payload && deserialize_entry(lease.payload, raw: options[:raw])
      return unless usable?(entry, name, options)
      return (entry unless entry.expired?) unless lease.state == "stale"
      return if entry.expired? && Time.now.to_f - entry.expires_at > options[:race_condition_ttl].to_f

      Lease.note_stale_read
      entry
    end

    # Nil if this caller is to load the value.
    def await_entry(lease, name, options)
      entry = ask_entry(lease, name, options)
      entry = ask_entry(lease, name, options) while !entry && lease.foreign? && lease.pause(@wait)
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
        return entry.tap { lease.give_back } if usable?(entry, name, options) && !entry.expired?
      end
      leased_entry(lease, name, options)
    end

    # The values that are there. Only `LEASE.GET` tells which are stale, so all leases that it grants but the first are given back.
    def read_leased(leases, options)
      local = local_cache
      entries = leases.to_h { |name, lease| [name, local_entry(local, lease.key, name, options)] }.compact
      remote = leases.except(*entries.keys)
      Lease.ask_all(@link, remote.values)
      later = remote.select { |_, lease| lease.token }.drop(1).to_h
      Lease.surrender_all(@link, later.values)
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

    def generate(lease, name, options)
      options = options.dup
      lease.begin_load
      value = instrument(:generate, KEEPS_ENTRIES ? name : lease.key, options) do
        ActiveSupport::Cache.const_defined?(:WriteOptions) ? yield(name, ActiveSupport::Cache::WriteOptions.new(options)) : yield(name)
      end
      if value.nil? && options[:skip_nil]
        local_cache&.delete_entry(lease.key)
        lease.store_nothing
      else
        write(name, value, options.merge(coronet_lease: lease))
      end
      lease.release
      value
    end

    def payload_for(entry, options) = KEEPS_ENTRIES ? serialize_entry(entry, raw: options[:raw]) : serialize_entry(entry, **options)

    # Building an event that nobody hears would cost more than the lease.
    def observed?(event) = logger&.debug? || ActiveSupport::Notifications.notifier.listening?(event)
  end
end
