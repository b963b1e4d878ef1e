# frozen_string_literal: true

module Coronet
  # The part of CoronetStore that runs Rails's `fetch` and `fetch_multi` under leases. They run on a twin of the store whose client is
  # a `Load`, and the private methods here step in only on that twin.
  #
  # Each method ends its leases twice, in its body and in its `ensure`, because an interrupt such as Timeout can cut either short.
  module Fetching
    # From Rails 7 on, the local cache keeps payloads.
    KEEPS_ENTRIES = ActiveSupport::VERSION::MAJOR < 7
    # Stands for a value when the key has a new entry since Rails has read it.
    READ_AGAIN = Object.new.freeze
    HIT_EVENTS = { read: "cache_read.active_support", fetch_hit: "cache_fetch_hit.active_support" }.freeze
    private_constant :KEEPS_ENTRIES, :READ_AGAIN, :HIT_EVENTS

    # Of all callers that miss the key, one runs the block. It also runs when the cache is down.
    def fetch(name, options = nil, &block)
      return super if block.nil?

      load = Load.new(@link, options && options[:force])
      copy = twin(load, load)
      nil while READ_AGAIN.equal?(value = stock(:fetch).bind_call(copy, name, options, &block))
      load.started? ? load.finish : note_hit(load)
      value
    ensure
      load&.release
    end

    # For code that reads and writes in separate calls. Yields the options with which `read` and `write` act as the halves of `fetch`.
    def with_lease(_name, options)
      load = Load.new(@link)
      yield((options || {}).merge(coronet_lease: load)).tap { load.release }
    ensure
      load&.release
    end

    def read(name, options = nil)
      load = options&.[](:coronet_lease) or return super
      value = stock(:read).bind_call(twin(load, load), name, options.except(:coronet_lease))
      return value if load.started?
      return value.tap { note_hit(load) } unless value.nil?

      read(name, options) unless begin_load(load)
    end

    def write(name, value, options = nil)
      load = options&.[](:coronet_lease) or return super
      stock(:write).bind_call(twin(load, load), name, value, options.except(:coronet_lease)).tap { load.release }
    end

    # Waits for the keys that others load after it has loaded and stored the rest.
    def fetch_multi(*names, &block)
      return super if block.nil? || names.empty?

      options = names.extract_options!
      load = Load.new(@link, options[:force])
      values = fetch_batch(load, names, options, &block)
      while (names = load.postponed).present?
        load = Load.new(@link, false, load.waiting)
        values.merge!(fetch_batch(load, names, options, &block))
      end
      values
    ensure
      load&.release
    end

    private

    def fetch_batch(load, names, options)
      copy = twin(load, load)
      load.start([]) if options[:force]
      values = stock(:fetch_multi).bind_call(copy, *names, options) { |name| load.run(load.missing.delete(name)) { yield name } }
      values.tap { load.finish }
    end

    # Whether the caller is to run the loader. Otherwise Rails is to read again.
    def begin_load(load)
      return load.start([load.key]) if load.claim([load.key]).empty?

      local_cache&.delete_entry(load.key)
      false
    end

    def note_hit(load)
      if load.stale
        Lease.note_stale_read
        local_cache&.delete_entry(load.key)
      elsif !Lease.held.empty? && load.state(load.key) && (kept = local_cache&.read_entry(load.key))
        local_cache.write_entry([:fresh, load.key], kept)
      end
    end

    # A plain `read` also puts stale values into the local cache. So a loader takes only those that the server has called fresh.
    def trusted_local_entry(local, key)
      kept = local.read_entry(key)
      kept if Lease.held.empty? || kept.equal?(local.read_entry([:fresh, key]))
    end

    # Rails has made a key that it is about to read.
    def note_key(key, options)
      return unless @load.note(key, options) && !Lease.held.empty? && (local = local_cache)

      local.delete_entry(key) unless trusted_local_entry(local, key)
    end

    # The steps of Rails's store.

    # Rails would delete or rewrite an expired entry, which is its own way to have one caller reload it. That would end the lease.
    def handle_expired_entry(entry, key, options)
      return super unless @load
      return entry unless entry&.expired?
      return entry if in_grace?(entry, options) && @load.reloaded_elsewhere?(key)

      @load.del(key)
      nil
    end

    # Rails's `read` would delete an expired entry. That would end the lease of its reload, and take it from those whom
    # `race_condition_ttl` lets have it. The server removes it in the end.
    def read_entry(key, **)
      entry = super
      return entry if @load || !entry&.expired?

      local_cache&.delete_entry(key)
      Thread.current[:coronet_expired_key] = key
      nil
    end

    # After Rails's `read`, the entry would not be in the way of a write with `unless_exist`.
    def delete_if_read_as_expired(key, options)
      return if @load || Thread.current[:coronet_expired_key] != key

      Thread.current[:coronet_expired_key] = nil
      read_entry(key, **options)
      delete_entry(key, **options) if Thread.current[:coronet_expired_key]
    end

    # While another caller reloads an expired entry, it is served for `race_condition_ttl`.
    def deserialize_entry(payload, **)
      entry = super
      return entry unless entry && @load&.stale&.key?(payload) && entry.expired?

      entry.expires_at = nil if in_grace?(entry, @load.options)
      entry
    end

    def in_grace?(entry, options) = Time.now.to_f - entry.expires_at <= options[:race_condition_ttl].to_f

    # Building an event that nobody hears would cost a hit more than its lease does.
    def instrument(operation, key, options = nil)
      event = @load && HIT_EVENTS[operation]
      return super if event.nil? || logger&.debug? || ActiveSupport::Notifications.notifier.listening?(event)

      yield nil if block_given?
    end

    def save_block_result_to_cache(*)
      @load.nil? || begin_load(@load) ? super : READ_AGAIN
    end

    # Rails 6.1 ignores `force` here.
    def read_multi_entries(names, **options)
      return super if @load.nil? || (@load.started? && !options[:force])
      return {} if options[:force] || names.empty?

      values = {}
      missing = changed = nil
      until changed&.empty?
        found = with_local_payloads { super(names, **options) }
        hits, misses = names.zip(@load.batch).partition { |name, _| found.key?(name) }
        Lease.note_stale_read if hits.any? { |_, key| @load.state(key) == "stale" }
        values.merge!(found)
        missing = misses.to_h
        names = missing.keys
        changed = @load.claim(missing.values).each { |key| local_cache&.delete_entry(key) }
      end
      @load.start_batch(missing)
      # Rails takes the postponed names for hits, so that it neither loads nor writes them.
      values.merge(@load.postponed.index_with(nil))
    end

    # For several keys, Rails's local cache checks neither version nor expiry, and answers a remembered miss with nil. So its
    # payloads go to Rails as if the server had sent them.
    def with_local_payloads(&block)
      local = local_cache unless KEEPS_ENTRIES
      @load.kept = local && ->(key) { trusted_local_entry(local, key) }
      without_local_cache(&block)
    end

    # Unlike Rails's `bypass_local_cache`, this leaves the local cache to the application's code, which does not see the twin.
    def without_local_cache
      own = @local_cache_key
      @local_cache_key = :coronet_no_local_cache
      yield
    ensure
      @local_cache_key = own
    end
  end
end
