# The redis-rb client of exactly_once.py; counting.py describes its interface.
require "redis"

$stdout.sync = true
settings = { host: "localhost", port: ENV["PORT"].to_i, password: ENV["PASSWORD"] }
settings[:username] = ENV["USERNAME"] unless ENV["USERNAME"].empty?
settings[:timeout] = ENV["TIMEOUT"].to_f unless ENV["TIMEOUT"].empty?
settings.update(ssl: true, ssl_params: { ca_file: ENV["AUTHORITY"] }) unless ENV["AUTHORITY"].empty?
store = Redis.new(**settings)

until File.exist?("stop")
  begin
    puts store.incr(ARGV[0])
  rescue Redis::BaseError => error
    puts error.inspect
  end
  sleep 0.005
end
