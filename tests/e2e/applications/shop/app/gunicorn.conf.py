bind = "0.0.0.0:8000"
preload_app = True
threads = 32
timeout = 120
