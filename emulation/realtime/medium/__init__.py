"""The process that carries frames between the hosts of a real-time run, and the tables that it keeps."""
