# frozen_string_literal: true

# Runs the same calls on this store and on Rails's own, for two tenants at once, and compares what an application can observe.
#
#   rails_stock.rb URL KIND STOCK_URL
require "active_record"
require "json"
require "tmpdir"
require_relative "rails_store"
require_relative "rails_pages"
STOCK_URL = ARGV.shift
require "minitest/autorun"

FOLDER = Dir.mktmpdir
Minitest.after_run { FileUtils.remove_entry(FOLDER) }
DATABASE = { adapter: "sqlite3", database: "#{FOLDER}/shop.sqlite3", pool: 20 }.freeze

# One tenant's request. The hooks find it through a fiber-local variable, and fail on any other thread or fiber.
class Request
  attr_reader :tenant, :hooks, :events, :results

  def self.current = Thread.current[:request] || raise("a hook has run outside its request")

  def self.hook(name)
    current.hooks << name
    ActiveRecord::Base.connection.select_value("SELECT 1") if %i[dump load].include?(name)
    current
  end

  def initialize(tenant)
    @tenant = tenant
    @hooks = []
    @events = []
    @results = []
  end
end

# A serializer that makes a query, as one that loads an association does.
module QueryingCoder
  def self.dump(entry) = Request.hook(:dump) && Marshal.dump(entry)
  def self.load(payload) = Request.hook(:load) && Marshal.load(payload) # rubocop:disable Security/MarshalLoad
end

# A record whose key and version can change.
class Record
  attr_accessor :id, :version

  def initialize(id, version = nil)
    @id = id
    @version = version
  end

  def cache_key = Request.hook(:cache_key) && "records/#{id}"
  def cache_version = Request.hook(:cache_version) && version
  def as_json(*) = [id, version]
  def to_s = "record #{id}"
end

# The calls. Each gets the store, and `row`, a loader that lets the other tenant run.
module Calls
  def self.twice(&call) = Array.new(2, &call)

  ALL = {
    fetch: ->(cache, row) { twice { cache.fetch("a", &row) } },
    expiring: ->(cache, row) { twice { cache.fetch("a", expires_in: 3600, race_condition_ttl: 10, &row) } },
    raw: ->(cache, row) { twice { cache.fetch("a", raw: true, &row) } },
    forced: ->(cache, row) { twice { cache.fetch("a", force: true, &row) } },
    nothing: ->(cache, _) { twice { cache.fetch("a") { nil } } },
    skipped: ->(cache, _) { twice { cache.fetch("a", skip_nil: true) { nil } } },
    nested: ->(cache, row) { twice { cache.fetch("a") { cache.fetch("b", &row) } } },
    own_namespace: ->(cache, row) { twice { cache.fetch("a", namespace: "#{Request.current.tenant}:own", &row) } },
    long_key: ->(cache, row) { twice { cache.fetch("a" * 2000, &row) } },
    after_read: ->(cache, row) { [cache.read("a"), cache.fetch("a", &row), cache.read("a"), cache.exist?("a")] },
    new_version: ->(cache, row) { [1, 2, 2].map { |version| cache.fetch(Record.new(1, version), &row) } },
    key_changes: ->(cache, row) { twice { cache.fetch(Record.new(1)) { |record| (record.id = 2) && row.call } } },
    version_changes: ->(cache, row) { twice { cache.fetch(Record.new(1, 1)) { |record| (record.version = 2) && row.call } } },
    namespace_changes: ->(cache, row) { cache.fetch("a") { Request.current.tenant.concat(":next") && row.call } },
    write_options: ->(cache, row) { cache.fetch("a") { |_, options| (options&.expires_in = 3600) && row.call } },
    raises: ->(cache, _) { twice { catch(:out) { cache.fetch("a") { throw :out, 1 } } } },
    multi: ->(cache, row) { [cache.write("b", 1), *twice { cache.fetch_multi("c", "b", "a", &row).to_a }].drop(1) },
    multi_expiring: ->(cache, row) { twice { cache.fetch_multi("a", "b", expires_in: 3600, &row) } },
    multi_repeats: ->(cache, row) { cache.fetch_multi("a", :a, "a", &row) },
    multi_empty: ->(cache, row) { cache.fetch_multi(&row) },
    multi_key_changes: lambda do |cache, row|
      cache.fetch_multi(Record.new(1), Record.new(2)) { |record| (record.id *= record.id) && row.call }.values
    end,
    plain_multi: lambda do |cache, _|
      cache.write_multi({ "a" => 1, "b" => 2, "c" => 3 })
      [cache.read_multi("a", "b", "x"), cache.delete_multi(%w[a b x])]
    end,
    removal: lambda do |cache, _|
      %w[a b1 b2 c].each { |key| cache.write(key, 1) }
      [cache.delete("a"), cache.delete_matched("b*") && nil]
    end,
    fragment: ->(_, row) { twice { Pages.fragment(Record.new(1, 1), expires_in: 3600, &row) } },
    fragment_key_changes: ->(_, row) { Record.new(1).then { |record| Pages.fragment(record) { (record.id = 2) && row.call } } }
  }.freeze
end

# Compares results, keys, times to live, hooks, events and open database connections.
class Stock < Minitest::Test
  OPTIONS = { namespace: -> { Request.hook(:namespace).tenant }, coder: QueryingCoder, reconnect_attempts: 1 }.freeze

  def stores
    errors = { error_handler: ->(exception:, **) { abort exception.full_message } }
    [ActiveSupport::Cache.lookup_store(:redis_cache_store, url: STOCK_URL, **OPTIONS, **errors), store(**OPTIONS, **errors)]
  end

  def serve(request, cache, call, local, pause)
    Thread.current[:request] = request
    row = proc { pause.call && "#{Request.hook(:loader).tenant} #{request.hooks.count(:loader)}" }
    request.results << (local ? cache.with_local_cache { call.call(cache, row) } : call.call(cache, row))
  ensure
    ActiveRecord::Base.connection_pool.release_connection
  end

  def on_threads(requests) = requests.map { |request| Thread.new { yield request, -> { Thread.pass || true } } }.each(&:join)

  def on_fibers(requests)
    fibers = requests.map { |request| Fiber.new { yield request, -> { Fiber.yield || true } } }
    fibers.each(&:resume).select!(&:alive?) until fibers.empty?
  end

  # Each key's time to live in minutes.
  def keys_of(cache, prefix)
    cache.redis.with do |client|
      keys = client.keys("#{prefix}*").reject { |key| key.end_with?(":coronet-uncached") }
      keys.sort.to_h { |key| [key, (client.ttl(key) / 60.0).round] }
    end
  end

  def observe(cache, run, way, local)
    Pages.cache_store = cache
    ActiveRecord::Base.establish_connection(DATABASE)
    subscriber = ->(name, *, payload) { Request.hook(name).events << payload.to_json.sub(cache.class.name, "STORE") }
    ActiveSupport::Notifications.subscribed(subscriber, /^cache_/) do
      Calls::ALL.to_h do |name, call|
        requests = %w[shop blog].map { |tenant| Request.new(+"#{run}:#{name}:#{tenant}") }
        send(way, requests) { |request, pause| serve(request, cache, call, local, pause) }
        seen = %i[results events hooks].index_with { |part| requests.map(&part) }
        [name, seen.merge(keys: keys_of(cache, "#{run}:#{name}:"), open: ActiveRecord::Base.connection_pool.connections.count(&:in_use?))]
      end
    end
  end

  def in_child
    IO.pipe do |reader, writer|
      child = fork do
        writer.write(JSON.generate(yield))
        exit!(0)
      rescue Exception => e # rubocop:disable Lint/RescueException
        warn e.full_message
        exit!(1)
      end
      writer.close
      JSON.parse(reader.tap(&:binmode).read.tap { assert_predicate Process.wait2(child).last, :success? })
    end
  end

  %i[on_threads on_fibers].product([false, true], [false, true]) do |way, forks, local|
    define_method("test_#{way}#{'_after_a_fork' if forks}#{'_with_a_local_cache' if local}") do
      ActiveSupport::IsolatedExecutionState.isolation_level = way == :on_fibers ? :fiber : :thread if RAILS_7
      run = SecureRandom.hex
      stock, ours = stores.map do |cache|
        cache.fetch("boot", namespace: run, raw: true) { "row" }
        forks ? in_child { observe(cache, run, way, local) } : JSON.parse(JSON.generate(observe(cache, run, way, local)))
      end
      assert_equal 2, stock["fetch"]["keys"].size
      stock.each do |name, parts|
        parts.each do |part, expected|
          # With a local cache, Rails makes the keys of a batch twice, and checks its entries less.
          exact = part != "hooks" || !(local && name.start_with?("multi"))
          assert_equal(*[expected, ours[name][part]].map { |seen| exact ? seen : seen.map { |hooks| hooks.uniq.sort } }, "#{name}: #{part}")
        end
      end
    end
  end

  def test_the_first_load_after_a_fork_is_stored
    cache = store(pool: nil)
    keys = Array.new(8) { SecureRandom.hex }
    cache.fetch_multi(*keys.map(&:reverse)) { "row" }
    in_child { [cache.fetch(keys[0]) { "row" }] }
    in_child { cache.fetch_multi(*keys.drop(1)) { "row" } }
    assert_equal keys.index_with("row"), cache.read_multi(*keys)
  end

  def test_a_hook_that_uses_the_cache_is_not_taken_for_the_load
    key = SecureRandom.hex
    cache = store(namespace: -> { cache.fetch("generation", namespace: key) { key } })
    counter = ->(*, payload) { cache.increment("loads", 1, namespace: key) if payload[:key].end_with?("page") }
    ActiveSupport::Notifications.subscribed(counter, /^cache_generate/) do
      assert_equal(%w[row row], %w[row other].map { |row| cache.fetch("page") { row } })
    end
    assert_equal [key, "1"], [cache.read("generation"), cache.read("loads", raw: true)]
  end

  def test_a_subclass_sees_each_call_once_and_may_have_its_own_client
    calls = []
    client = store(pool: nil).redis
    subclass = Class.new(ActiveSupport::Cache::CoronetStore) do
      define_singleton_method(:name) { "Subclass" }
      define_method(:redis) { client }
      define_method(:fetch) { |*arguments, &block| (calls << :fetch) && super(*arguments, &block) }
      define_method(:write) { |name, *rest| (calls << rest.to_json) && super(name, *rest) && super("#{name}/copy", *rest) }
    end
    cache = subclass.new(redis: client)
    cache.fetch(key = SecureRandom.hex, { tags: key }) { "row" }
    assert_equal [2, 2], [calls.size, cache.read_multi(key, "#{key}/copy").size]
    cache.invalidate_tags(key)
    assert_empty cache.read_multi(key, "#{key}/copy")
  end
end
