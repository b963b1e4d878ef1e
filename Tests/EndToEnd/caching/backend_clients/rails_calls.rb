# frozen_string_literal: true

# A Rails program that makes the calls that a test asks for. Reads one request from each line, and answers with a line of JSON.
#
#   rails_calls.rb URL ours|stock OPTIONS TUNING
#
# OPTIONS are the store's and TUNING has constants of the gem, both as JSON. django_calls.py takes the same requests.
require "logger"
require "json"
require "active_support/all"
require "coronet/cache"

# The requests that the test can make.
class Application
  RAILS_7 = ActiveSupport::VERSION::MAJOR >= 7

  def initialize(url, store, options)
    ActiveSupport::Cache.format_version = 7.1 if RAILS_7
    options = JSON.parse(options, symbolize_names: true)
    location = options.delete(:cluster) ? { cluster: [url] } : { url: }
    pool = RAILS_7 ? { pool: { size: 1, timeout: 60 } } : { pool_size: 1, pool_timeout: 60 }
    patience = { connect_timeout: 60, read_timeout: 60, write_timeout: 60, reconnect_attempts: 1 }
    errors = { error_handler: ->(method:, exception:, **) { warn "#{method} failed: #{exception.inspect}" } }
    kind = store == "ours" ? :coronet_store : :redis_cache_store
    @cache = ActiveSupport::Cache.lookup_store(kind, **location, **pool, **patience, **errors, **options)
  end

  # Answers requests until `return`, and returns its argument.
  def serve(greeting)
    puts JSON.generate(greeting)
    $stdin.each_line do |line|
      name, *arguments = JSON.parse(line)
      return arguments.first if name == "return"

      puts JSON.generate(public_send(name, *arguments))
    rescue Redis::BaseError
      puts JSON.generate("raised")
    end
  end

  def get(key) = @cache.read(key)
  def set(key, value, expires_in) = @cache.write(key, value, expires_in:)
  def add(key, value, expires_in) = @cache.write(key, value, expires_in:, unless_exist: true)
  def delete(key) = @cache.delete(key)
  def has(key) = @cache.exist?(key)
  def get_many(keys) = @cache.read_multi(*keys)
  def set_many(values, expires_in) = @cache.write_multi(values, expires_in:).then { nil }
  def delete_many(keys) = @cache.delete_multi(keys)
  def fetch(key, value, expires_in = nil, tags = nil) = @cache.fetch(key, expires_in:, tags:) { value }
  def fetch_many(keys, value, expires_in = nil) = @cache.fetch_multi(*keys, expires_in:) { value }
  def load(key, expires_in = nil) = @cache.fetch(key, expires_in:) { serve("loading") }
  def load_many(keys) = @cache.fetch_multi(*keys) { serve("loading") }
  def hold_connection = @cache.redis.with { serve("holding") }
  def fork = Process.wait2(Process.fork { serve(Process.pid) }).last.then { |status| status.exitstatus || -status.termsig }
  def settle = Thread.list.select { |thread| %w[coronet-recovery coronet-invalidations].include?(thread.name) }.each(&:join) && nil
  def count_renewers = Thread.list.count { |thread| thread.name == "coronet-renewal" }

  # The callbacks that have run after the invalidation.
  def commit(tag)
    require "active_record"
    ActiveRecord::Base.establish_connection(adapter: "sqlite3", database: ":memory:")
    ActiveRecord::Base.connection.create_table(:orders)
    later = []
    order = Class.new(ActiveRecord::Base) { self.table_name = "orders" }
    order.after_commit { later << "callback" }
    order.transaction { @cache.invalidate_tags(tag) || order.create! }
    later
  end
end

$stdout.sync = true
JSON.parse(ARGV.pop).each do |constant, number|
  owner, name = constant.split(".")
  silence_warnings { { "renewal" => Coronet::Renewer, "invalidations" => Coronet::Invalidations }.fetch(owner).const_set(name, number) }
end
Application.new(*ARGV).serve("ready")
